{{- $name := .Release.Name }}
{{- $scheme := include "ferrod.scheme" . }}
{{- $domain := include "ferrod.domain" . }}
{{- $scraping := dict }}
{{- if (.Values.metrics).annotations }}
{{- $scraping = dict "prometheus.io/scrape" "true" "prometheus.io/port" "2381" }}
{{- end }}
{{- $ownBackups := and .Values.backups.enabled (not .Values.backups.existingClaim) }}
{{- $bucket := .Values.backups.bucket | default dict }}
{{- include "ferrod.checkBucket" $bucket }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-members
  # No member of a new cluster is ready before most of them run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ferrod.labels" . | nindent 6 }}
  # Nothing here depends on the number of members, so scaling restarts none.
  template:
    metadata:
      {{- include "ferrod.podMetadata" (list . "ferrod" $scraping) | nindent 6 }}
    spec:
      {{- include "ferrod.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 30
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: {{ .Values.spread }}
          labelSelector:
            matchLabels:
              {{- include "ferrod.labels" . | nindent 14 }}
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: ferrod
          {{- include "ferrod.container" . | nindent 10 }}
          command: [ferrod]
          args:
            - --name=$(POD_NAME)
            # Not the volume itself, which belongs to root.
            - --data-dir=/var/lib/ferrod/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ $domain }}:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ include "ferrod.peerUrl" (list . "$(POD_NAME)") }}
            - --members-file=/etc/ferrod/members/members.yaml
            # Without TLS, because the probes have no certificate.
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- if .Values.tls.enabled }}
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
            {{- end }}
            {{- if .Values.backups.enabled }}
            - --backup-dir=/var/backups/ferrod
            {{- end }}
            {{- with $bucket.url }}
            - {{ printf "--backup-url=%s" . | quote }}
            {{- end }}
            {{- with include "ferrod.bucketFlags" $bucket | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- if or .Values.backups.enabled $bucket.url }}
            - --backup-interval={{ .Values.backups.interval }}
            - --backup-keep={{ .Values.backups.keep }}
            {{- end }}
            {{- with include "ferrod.compaction" . }}
            - --auto-compaction-retention={{ . }}
            {{- end }}
            {{- range $flag, $value := .Values.flags }}
            {{- if not (kindIs "invalid" $value) }}
            {{- /* Helm reads all numbers as floats, and would write large ones with an exponent. */}}
            - {{ printf "--%s=%v" $flag (kindIs "float64" $value | ternary (int64 $value) $value) | quote }}
            {{- end }}
            {{- end }}
          {{- with $bucket.credentialsSecret }}
          envFrom:
            - secretRef:
                name: {{ . | quote }}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # For `kubectl exec {{ $name }}-0 -- ferroctl ...`.
            - name: ETCDCTL_ENDPOINTS
              value: {{ $scheme }}://localhost:2379
            # For its temporary files. With an emptyDir, `kubectl drain` would refuse to evict the pod.
            - name: TMPDIR
              value: {{ if $ownBackups }}/var/backups/ferrod{{ else }}/var/lib/ferrod{{ end }}
            {{- if .Values.tls.enabled }}
            - name: ETCDCTL_CACERT
              value: /etc/ferrod/server/ca.crt
            - name: ETCDCTL_CERT
              value: /etc/ferrod/server/tls.crt
            - name: ETCDCTL_KEY
              value: /etc/ferrod/server/tls.key
            {{- end }}
            {{- include "ferrod.peerVariables" (list . "$(POD_NAME)") | nindent 12 }}
            {{- with include "ferrod.bucketVariables" $bucket | trim }}
            {{- . | nindent 12 }}
            {{- end }}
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
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/ferrod
            # With a subPath, changes would not arrive.
            - name: members
              mountPath: /etc/ferrod/members
              readOnly: true
            {{- if .Values.backups.enabled }}
            - name: backups
              mountPath: /var/backups/ferrod
            {{- end }}
            {{- if .Values.tls.enabled }}
            - name: server
              mountPath: /etc/ferrod/server
              readOnly: true
            - name: peer
              mountPath: /etc/ferrod/peer
              readOnly: true
            {{- end }}
            {{- with include "ferrod.bucketMounts" $bucket | trim }}
            {{- . | nindent 12 }}
            {{- end }}
      volumes:
        - name: members
          configMap:
            name: {{ $name }}-members
        {{- if and .Values.backups.enabled .Values.backups.existingClaim }}
        - name: backups
          persistentVolumeClaim:
            claimName: {{ .Values.backups.existingClaim }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: server
          secret:
            secretName: {{ $name }}-server
            defaultMode: 0440
        - name: peer
          secret:
            secretName: {{ $name }}-peer
            defaultMode: 0440
        {{- end }}
        {{- with include "ferrod.bucketVolumes" $bucket | trim }}
        {{- . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "ferrod.claim" (list "data" .Values.storage) | nindent 4 }}
    {{- if $ownBackups }}
    {{- include "ferrod.claim" (list "backups" .Values.backups) | nindent 4 }}
    {{- end }}
