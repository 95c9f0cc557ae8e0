# All three kinds of pods, on nodes of their own.
init: always
backups:
  bucket:
    url: s3://backups/ferrod
    credentialsSecret: bucket-credentials
    verify:
      schedule: 17 3 * * *
imagePullSecrets: [{name: registry}]
nodeSelector: {ssd: true}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: high
podAnnotations: {example.com/account: 12345678}
podLabels: {team: storage, app.kubernetes.io/name: ignored}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: noisy}}}
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {team: storage}}}
service:
  annotations: {example.com/internal: true}
metrics:
  annotations: true
clusterDomain: example.internal
tls:
  extraNames: [store.example.com]
compaction: 1h
