{{- $bucket := .Values.backups.bucket | default dict }}
{{- $verify := $bucket.verify | default dict }}
{{- if $verify.schedule }}
# A trial restore of the continuous backup.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name | trunc 45 }}-verify
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  schedule: {{ $verify.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # The command repeats its requests by itself.
      backoffLimit: 0
      # A job that hangs would keep the next ones from starting.
      activeDeadlineSeconds: 43200
      template:
        metadata:
          # Not the labels of the members, by which services and the network policy select them.
          {{- include "ferrod.podMetadata" (list . "ferrod-verify" dict) | nindent 10 }}
        spec:
          {{- include "ferrod.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: verify
              {{- include "ferrod.container" . | nindent 14 }}
              command: [ferroctl, backup, verify]
              args:
                - {{ $bucket.url | quote }}
                {{- include "ferrod.bucketFlags" $bucket | trim | nindent 16 }}
                {{- range $verify.args }}
                - {{ . | quote }}
                {{- end }}
              {{- with $bucket.credentialsSecret }}
              envFrom:
                - secretRef:
                    name: {{ . | quote }}
              {{- end }}
              resources:
                {{- toYaml ($verify.resources | default .Values.resources) | nindent 16 }}
              volumeMounts:
                - name: tmp
                  mountPath: /tmp
                {{- include "ferrod.bucketMounts" $bucket | trim | nindent 16 }}
          volumes:
            - name: tmp
              emptyDir: {}
            {{- include "ferrod.bucketVolumes" $bucket | trim | nindent 12 }}
{{- end }}
