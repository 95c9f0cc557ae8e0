{{- define "ferrod.labels" -}}
app.kubernetes.io/name: ferrod
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "ferrod.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{- /* The domain that contains a name for each member. */ -}}
{{- define "ferrod.domain" -}}
{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* A claim for each member, from a list of its name and its values. */ -}}
{{- define "ferrod.claim" -}}
{{- $values := index . 1 -}}
- metadata:
    name: {{ index . 0 }}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with $values.className }}
    storageClassName: {{ . }}
    {{- end }}
    resources:
      requests:
        storage: {{ $values.size }}
{{- end }}

{{- /* Refuses settings of the bucket with which no member would start, or which would put a secret into the manifest. */ -}}
{{- define "ferrod.checkBucket" -}}
{{- $ofMachine := eq (toString .machineCredentials) "true" }}
{{- if not .url }}
{{- if or .endpoint .credentialsSecret .keySecret .caSecret $ofMachine }}
{{- fail "the settings in backups.bucket need backups.bucket.url" }}
{{- end }}
{{- else if not (regexMatch "^(s3|gs|az)://" .url) }}
{{- fail "backups.bucket.url must begin with s3://, gs:// or az://" }}
{{- else if regexMatch "[@?#]" (print .url (.endpoint | default "")) }}
{{- fail "backups.bucket.url and endpoint must not contain user information or a query; use credentialsSecret" }}
{{- else if not (or .credentialsSecret $ofMachine) }}
{{- fail "backups.bucket.url needs credentialsSecret or machineCredentials" }}
{{- end }}
{{- end }}
