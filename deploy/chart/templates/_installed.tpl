{{- /* Decisions that depend on what is installed. Under `helm template`, as in Argo CD, `lookup` finds nothing, and each rendering claims
to be an installation. Nothing that gives up data may follow from that. */ -}}

{{- /* Not empty during a real installation. A server returns a list even if that has no items. */ -}}
{{- define "ferrod.isInstall" -}}
{{- if and .Release.IsInstall (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "") }}true{{ end }}
{{- end }}

{{- /* Not empty if this rendering founds a cluster, unless the members have data or backups. */ -}}
{{- define "ferrod.founds" -}}
{{- if and .Values.init (int .Values.replicas) (ne (toString .Values.initialClusterState) "existing") }}
{{- if or (eq (toString .Values.init) "always") (include "ferrod.isInstall" .) }}true{{ end }}
{{- end }}
{{- end }}

{{- /* An entry of the installed ConfigMap, from a list of the context and its name. */ -}}
{{- define "ferrod.installed" -}}
{{- $release := (first .).Release }}
{{- lookup "v1" "ConfigMap" $release.Namespace (print $release.Name "-members") | dig "data" (last .) "" }}
{{- end }}

{{- /* Not empty if the user's own flags decide on compaction. */ -}}
{{- define "ferrod.flagsCompact" -}}
{{- range pick (.Values.flags | default dict) "auto-compaction-mode" "auto-compaction-retention" }}
{{- if not (kindIs "invalid" .) }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The retention that the chart sets, if any. No history is dropped unasked from volumes that have kept it so far. */ -}}
{{- define "ferrod.compaction" -}}
{{- $given := get .Values "compaction" | toString }}
{{- if include "ferrod.flagsCompact" . }}
{{- if $given }}{{ fail "set either compaction or flags.auto-compaction-*" }}{{ end }}
{{- else if $given }}
{{- $given }}
{{- else if not (include "ferrod.isInstall" .) }}
{{- include "ferrod.installed" (list . "compaction") }}
{{- else if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" .Release.Name)) }}
{{- "24h" }}
{{- end }}
{{- end }}

{{- /* Refuses an upgrade that would stop the cluster or never end. */ -}}
{{- define "ferrod.checkUpgrade" -}}
{{- $replicas := int .Values.replicas }}
{{- $file := include "ferrod.installed" (list . "members.yaml") | fromYaml }}
{{- if eq (toString .Values.image.tag) "0.1.0" }}
{{- fail "this chart cannot run ferrod 0.1.0: set image.tag to a newer release" }}
{{- end }}
{{- if $file }}
{{- if and $replicas (le (mul 2 $replicas) (int $file.voters)) }}
{{- fail (printf "replicas=%d leaves no majority of the %d members: first set membership.size=%d, and wait until the others have left" $replicas (int $file.voters) $replicas) }}
{{- end }}
{{- if ne (include "ferrod.scheme" .) (values $file.members | first | urlParse).scheme }}
{{- fail "tls.enabled cannot be changed, because it is a part of the members' URLs: restore a backup into a new release" }}
{{- end }}
{{- else }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 | int }}
{{- if and $before $replicas (ne $before $replicas) }}
{{- fail (printf "the installed members have no members file yet: upgrade with replicas=%d first, and scale afterwards" $before) }}
{{- end }}
{{- end }}
{{- end }}
