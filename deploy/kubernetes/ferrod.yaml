---
# For clients: any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: ferrod
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  selector:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
  ports:
    - name: client
      port: 2379
---
# Gives each member a name.
apiVersion: v1
kind: Service
metadata:
  name: ferrod-members
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
    - name: metrics
      port: 2381
---
# Only members and the job that founds the cluster reach the port of the members. The others are open to all pods, because it is not known
# here where clients and Prometheus run. On the port for metrics they see neither keys nor values.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ferrod
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: ferrod
      app.kubernetes.io/instance: ferrod
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: client
        - port: metrics
    - ports:
        - port: peer
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: ferrod
              app.kubernetes.io/instance: ferrod
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: ferrod-init
              app.kubernetes.io/instance: ferrod
---
# Drained nodes take one member at a time with them.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ferrod
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ferrod
      app.kubernetes.io/instance: ferrod
---
# Who belongs to the cluster. The leader adds, replaces and removes members until that is so.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ferrod-members
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
data:
  members.yaml: |
    voters: 3
    members:
      ferrod-0: https://ferrod-0.ferrod-members.ferrod.svc:2380
      ferrod-1: https://ferrod-1.ferrod-members.ferrod.svc:2380
      ferrod-2: https://ferrod-2.ferrod-members.ferrod.svc:2380
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ferrod
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  replicas: 3
  serviceName: ferrod-members
  # No member of a new cluster is ready before most of them run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: ferrod
      app.kubernetes.io/instance: ferrod
  # Nothing here depends on the number of members, so scaling restarts none.
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: "ferrod"
        app.kubernetes.io/name: "ferrod"
    spec:
      automountServiceAccountToken: false
      # They are variables such as ETCD_PORT, if the cluster is called "etcd".
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: ferrod
              app.kubernetes.io/instance: ferrod
      containers:
        - name: ferrod
          image: ferrod:0.1.1
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [ferrod]
          args:
            - --name=$(POD_NAME)
            # Not the volume itself, which belongs to root.
            - --data-dir=/var/lib/ferrod/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD_NAME).ferrod-members.ferrod.svc:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).ferrod-members.ferrod.svc:2380
            - --members-file=/etc/ferrod/members/members.yaml
            # Without TLS, because the probes have no certificate.
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --client-cert-auth
            - --cert-file=/etc/ferrod/server/tls.crt
            - --key-file=/etc/ferrod/server/tls.key
            - --trusted-ca-file=/etc/ferrod/server/ca.crt
            - --peer-client-cert-auth
            - --peer-cert-file=/etc/ferrod/peer/tls.crt
            - --peer-key-file=/etc/ferrod/peer/tls.key
            - --peer-trusted-ca-file=/etc/ferrod/peer/ca.crt
            # A new pod has a new address, which DNS may not know for half a minute.
            - --peer-skip-client-san-verification
            - --backup-dir=/var/backups/ferrod
            - --backup-interval=24h
            - --backup-keep=7
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # For `kubectl exec ferrod-0 -- ferroctl ...`.
            - name: ETCDCTL_ENDPOINTS
              value: https://localhost:2379
            # For its temporary files. With an emptyDir, `kubectl drain` would refuse to evict the pod.
            - name: TMPDIR
              value: /var/backups/ferrod
            - name: ETCDCTL_CACERT
              value: /etc/ferrod/server/ca.crt
            - name: ETCDCTL_CERT
              value: /etc/ferrod/server/tls.crt
            - name: ETCDCTL_KEY
              value: /etc/ferrod/server/tls.key
            - name: FERROCTL_PEER_ENDPOINTS
              value: https://$(POD_NAME).ferrod-members.ferrod.svc:2380
            - name: FERROCTL_PEER_CACERT
              value: /etc/ferrod/peer/ca.crt
            - name: FERROCTL_PEER_CERT
              value: /etc/ferrod/peer/tls.crt
            - name: FERROCTL_PEER_KEY
              value: /etc/ferrod/peer/tls.key
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # A member that must read a large log, or get all data from the others, may need some time.
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
          volumeMounts:
            - name: data
              mountPath: /var/lib/ferrod
            # With a subPath, changes would not arrive.
            - name: members
              mountPath: /etc/ferrod/members
              readOnly: true
            - name: backups
              mountPath: /var/backups/ferrod
            - name: server
              mountPath: /etc/ferrod/server
              readOnly: true
            - name: peer
              mountPath: /etc/ferrod/peer
              readOnly: true
      volumes:
        - name: members
          configMap:
            name: ferrod-members
        - name: server
          secret:
            secretName: ferrod-server
            defaultMode: 0440
        - name: peer
          secret:
            secretName: ferrod-peer
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
    - metadata:
        name: backups
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
