{{- /* Refuses settings of the bucket with which no member would start, or which would put a secret into the manifest. */ -}}
{{- define "ferrod.checkBucket" -}}
{{- $ofMachine := eq (toString .machineCredentials) "true" }}
{{- if not .url }}
{{- if or .endpoint .credentialsSecret .keySecret .caSecret $ofMachine (.verify).schedule }}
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

{{- /* The flags by which ferrod and ferroctl reach the bucket. */ -}}
{{- define "ferrod.bucketFlags" -}}
{{- with .endpoint }}
- {{ printf "--backup-endpoint=%s" . | quote }}
{{- end }}
{{- if .caSecret }}
- --backup-ca-file=/etc/ferrod/backup-ca/ca.crt
{{- end }}
{{- if .keySecret }}
- --backup-key-file=/etc/ferrod/backup-keys/keys
{{- end }}
{{- /* For a template, the text "false" is true. */}}
{{- if eq (toString .machineCredentials) "true" }}
- --backup-machine-credentials
{{- end }}
{{- end }}

{{- /* The same as variables of `ferroctl backup`. */ -}}
{{- define "ferrod.bucketVariables" -}}
{{- range include "ferrod.bucketFlags" . | fromYamlArray }}
{{- $flag := trimPrefix "--" . | splitn "=" 2 }}
- name: FERROCTL_{{ $flag._0 | replace "-" "_" | upper }}
  value: {{ $flag._1 | default "true" | quote }}
{{- end }}
{{- end }}

{{- /* The files that these flags name. */ -}}
{{- define "ferrod.bucketMounts" -}}
{{- if .caSecret }}
- name: backup-ca
  mountPath: /etc/ferrod/backup-ca
  readOnly: true
{{- end }}
{{- if .keySecret }}
- name: backup-keys
  mountPath: /etc/ferrod/backup-keys
  readOnly: true
{{- end }}
{{- end }}

{{- /* The secrets with these files. */ -}}
{{- define "ferrod.bucketVolumes" -}}
{{- with .caSecret }}
- name: backup-ca
  secret:
    secretName: {{ . | quote }}
    items: [{key: ca.crt, path: ca.crt}]
    defaultMode: 0440
{{- end }}
{{- with .keySecret }}
- name: backup-keys
  secret:
    secretName: {{ . | quote }}
    items: [{key: keys, path: keys}]
    defaultMode: 0440
{{- end }}
{{- end }}
