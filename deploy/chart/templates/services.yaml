# For clients: any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations:
    {{- include "ferrod.texts" . | trim | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "ferrod.labels" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
---
# Gives each member a name.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "ferrod.labels" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
    - name: metrics
      port: 2381
