# Drained nodes take one member at a time with them.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "ferrod.labels" . | nindent 6 }}
---
# Only members and the job that founds the cluster reach the port of the members. The others are open to all pods, because it is not known
# here where clients and Prometheus run. On the port for metrics they see neither keys nor values.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ferrod.labels" . | nindent 6 }}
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
              {{- include "ferrod.labels" . | nindent 14 }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: ferrod-init
              app.kubernetes.io/instance: {{ .Release.Name }}
