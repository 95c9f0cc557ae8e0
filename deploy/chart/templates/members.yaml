{{- include "ferrod.checkUpgrade" . }}
{{- $membership := .Values.membership | default dict }}
{{- $replicas := int .Values.replicas }}
{{- $installed := include "ferrod.installed" (list . "members.yaml") | fromYaml }}
{{- $size := coalesce $membership.size $replicas $installed.voters 1 | int }}
{{- if and $replicas (gt $size $replicas) }}
{{- fail "membership.size must not exceed replicas" }}
{{- end }}
{{- $names := list }}
{{- range until $size }}
{{- $names = append $names (printf "%s-%d" $.Release.Name .) }}
{{- end }}
{{- range $membership.avoidLeader }}
{{- if not (has . $names) }}
{{- fail (printf "membership.avoidLeader: %s is none of %s" . (join ", " $names)) }}
{{- end }}
{{- end }}
# Who belongs to the cluster. The leader adds, replaces and removes members until that is so.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-members
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
data:
  members.yaml: |
    voters: {{ $size }}
    {{- if or $membership.paused (not $replicas) }}
    paused: true
    {{- end }}
    {{- with $membership.avoidLeader }}
    avoid-leader: {{ uniq . | toJson }}
    {{- end }}
    members:
      {{- range $names }}
      {{ . }}: {{ include "ferrod.peerUrl" (list $ .) }}
      {{- end }}
  {{- with include "ferrod.compaction" . }}
  # Only the next upgrade of the chart reads this.
  compaction: {{ . | quote }}
  {{- end }}
