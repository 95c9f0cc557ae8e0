{{- /* `helm upgrade --reuse-values` ignores values.yaml. So a template must work without each value that chart 0.1.0 lacked. */ -}}

{{- /* These are selectors, which cannot be changed. */ -}}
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

{{- /* The peer URL of a pod, from a list of the context and its name. */ -}}
{{- define "ferrod.peerUrl" -}}
{{ include "ferrod.scheme" (first .) }}://{{ last . }}.{{ include "ferrod.domain" (first .) }}:2380
{{- end }}

{{- /* The metadata of a pod, from a list of the context, its name label, and its own annotations. */ -}}
{{- define "ferrod.podMetadata" -}}
{{- $values := (first .).Values }}
{{- $labels := dict "app.kubernetes.io/name" (index . 1) "app.kubernetes.io/instance" (first .).Release.Name -}}
labels:
  {{- include "ferrod.texts" (merge $labels ($values.podLabels | default dict)) | trim | nindent 2 }}
{{- with merge (last .) ($values.podAnnotations | default dict) }}
annotations:
  {{- include "ferrod.texts" . | trim | nindent 2 }}
{{- end }}
{{- end }}

{{- /* Labels or annotations. They must be texts, which `--set name=true` does not give. */ -}}
{{- define "ferrod.texts" -}}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ toYaml $name }}: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- /* What all pods have in common. */ -}}
{{- define "ferrod.pod" -}}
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
{{- range $field := list "serviceAccountName" "imagePullSecrets" "tolerations" "priorityClassName" }}
{{- with index $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- include "ferrod.texts" . | trim | nindent 2 }}
{{- end }}
{{- end }}

{{- /* What all containers have in common. */ -}}
{{- define "ferrod.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- /* The variables by which `ferroctl cluster` reaches a pod, from a list of the context and its name. */ -}}
{{- define "ferrod.peerVariables" -}}
- name: FERROCTL_PEER_ENDPOINTS
  value: {{ include "ferrod.peerUrl" . }}
{{- if (first .).Values.tls.enabled }}
- name: FERROCTL_PEER_CACERT
  value: /etc/ferrod/peer/ca.crt
- name: FERROCTL_PEER_CERT
  value: /etc/ferrod/peer/tls.crt
- name: FERROCTL_PEER_KEY
  value: /etc/ferrod/peer/tls.key
{{- end }}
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
