{{- if include "ferrod.founds" . }}
{{- $once := ne (toString .Values.init) "always" }}
{{- /* A job cannot be changed, so other values give another job. And the hook below outlives its release. */}}
{{- $unique := ternary uuidv4 (print .Chart.Version (toJson .Values)) $once | sha256sum | trunc 8 }}
{{- $name := printf "%s-init-%s" (trunc 45 .Release.Name) $unique }}
# Founds the cluster. As a hook it would never start under --wait, because no member is ready before.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
  annotations:
    # Once the job is deleted, nothing may bring it back.
    helm.toolkit.fluxcd.io/driftDetection: disabled
spec:
  backoffLimit: 2
  # It must not lie in wait for a later loss of the volumes.
  activeDeadlineSeconds: 3600
  template:
    metadata:
      {{- include "ferrod.podMetadata" (list . "ferrod-init" dict) | nindent 6 }}
    spec:
      {{- include "ferrod.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: init
          {{- include "ferrod.container" . | nindent 10 }}
          command: [ferroctl, cluster, init, --command-timeout=15m]
          {{- if $once }}
          # A rollback to the first revision creates this job again. It must then do nothing, and the image has no shell to decide that.
          args: [$(FLAG)]
          envFrom:
            - configMapRef:
                name: {{ $name }}
            - configMapRef:
                name: {{ $name }}-rolled-back
                optional: true
          {{- end }}
          env:
            {{- include "ferrod.peerVariables" (list . (print .Release.Name "-0")) | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 250m, memory: 128Mi}
          {{- if .Values.tls.enabled }}
          volumeMounts:
            - name: peer
              mountPath: /etc/ferrod/peer
              readOnly: true
      volumes:
        - name: peer
          secret:
            secretName: {{ .Release.Name }}-peer
            defaultMode: 0440
          {{- end }}
{{- if $once }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
data:
  FLAG: --ignore-backups=false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-rolled-back
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback
data:
  FLAG: --help
{{- end }}
{{- end }}
