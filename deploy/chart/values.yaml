# Number of pods and members: 1, 3 or 5. The members follow a change by themselves. A reduction must leave more than half of them.
# 0 stops all members, and removes none.
replicas: 3

# true: `helm install` founds the cluster. No upgrade, rollback or `helm template` does.
# false: the members wait for a restore, or for `ferroctl cluster init`.
# always: any rendering of the chart may found an empty cluster when no member has data. Only for data that you can do without.
init: true

membership:
  # Number of members, if it is to be less than that of the pods. For large reductions.
  size: null
  # Nobody is added, promoted or removed.
  paused: false
  # Pods that lead only if no other can.
  avoidLeader: []

# How long old revisions are kept, such as 1h; 0 keeps all. If it is empty, `helm install` on new volumes chooses 24h, and an upgrade changes
# nothing. `helm template` cannot tell these apart, and keeps all.
compaction: ""

image:
  # Push the image of `cargo xtask package image` to a registry that your nodes can reach, and name it here.
  repository: ferrod
  # The version of the chart, if it is empty.
  tag: ""
  pullPolicy: IfNotPresent
# Such as [{name: registry}].
imagePullSecrets: []

storage:
  size: 10Gi
  # The default class, if it is empty. Choose one on SSDs: each write waits for the disks of a majority.
  className: ""

tls:
  # Without TLS, everyone who reaches the port of the members can change all data.
  enabled: true
  # cert-manager makes and renews all certificates. Otherwise create the secrets NAME-server and NAME-peer before the installation, each
  # with the keys tls.crt, tls.key and ca.crt, and with a CA of its own.
  certManager: true
  # Further DNS names by which clients reach the cluster.
  extraNames: []
# The DNS domain of Kubernetes, for the names in the certificate.
clusterDomain: cluster.local

backups:
  # Scheduled backups to a volume. The bucket below works with or without them.
  enabled: true
  # Time from one full backup to the next, on the volume and in the bucket.
  interval: 24h
  # A number of full backups, or an age such as 720h.
  keep: "7"
  # Each member has a volume for its backups.
  size: 20Gi
  className: ""
  # All members share this claim instead. It must be ReadWriteMany.
  existingClaim: ""
  # The continuous backup. Create the secrets before the installation.
  bucket:
    # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX. There is no continuous backup if it is empty.
    url: ""
    # The URL of the storage service, if it is not the provider's default.
    endpoint: ""
    # A secret whose entries become the provider's variables, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
    credentialsSecret: ""
    # Allows the credentials of the node or the pod, from the cloud's metadata service.
    machineCredentials: false
    # A secret with the entry "keys", which is the key file. Without it, the files in the bucket are not encrypted.
    keySecret: ""
    # A secret with the entry "ca.crt", if the storage service has a CA of its own.
    caSecret: ""
    # A job that runs `ferroctl backup verify`. Its node needs free disk space for one database.
    verify:
      # In the form of cron, such as "17 3 * * *". There is no job if it is empty.
      schedule: ""
      # Further flags of the command, such as --cluster-id=ID.
      args: []
      # Those of a member, if it is empty.
      resources: {}

# An existing service account for the pods, such as one that the cloud allows to use the bucket.
serviceAccountName: ""

# Further flags of the server without their dashes, such as `quota-backend-bytes: 8589934592`.
flags: {}

resources:
  requests:
    cpu: 250m
    memory: 512Mi

# DoNotSchedule leaves a member pending rather than put two on one node.
spread: ScheduleAnyway
# Further constraints for the members, such as one for zones.
topologySpreadConstraints: []
affinity: {}

# These apply to the pods of the jobs too.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# The service for clients.
service:
  annotations: {}

metrics:
  # Gives the members the annotations prometheus.io/scrape and prometheus.io/port.
  annotations: false
  # For the Prometheus Operator.
  podMonitor:
    enabled: false
    # Those by which your Prometheus selects monitors.
    labels: {}
    interval: 15s
