{{- $monitor := (.Values.metrics).podMonitor | default dict }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "ferrod.texts" (merge dict ($monitor.labels | default dict) (include "ferrod.labels" . | fromYaml)) | trim | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "ferrod.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $monitor.interval | default "15s" | quote }}
      relabelings:
        # The alerts take each job with "ferrod" in its name for one cluster.
        - targetLabel: job
          replacement: ferrod/{{ .Release.Namespace }}/{{ .Release.Name }}
        # The address changes with each new pod.
        - targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
{{- end }}
