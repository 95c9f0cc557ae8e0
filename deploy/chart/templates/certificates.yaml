{{- if and .Values.tls.enabled .Values.tls.certManager }}
{{- $name := .Release.Name }}
{{- $domain := include "ferrod.domain" . }}
{{- $suffix := .Values.clusterDomain | default "cluster.local" }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  selfSigned: {}
{{- /* A certificate of a client must not open the port of the members, so they have a CA of their own. */}}
{{- range $ca := list "client" "peer" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $ca }}-ca
  labels:
    {{- include "ferrod.labels" $ | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $name }}-{{ $ca }}-ca
  secretName: {{ $name }}-{{ $ca }}-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: {{ $name }}-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-{{ $ca }}-ca
  labels:
    {{- include "ferrod.labels" $ | nindent 4 }}
spec:
  ca:
    secretName: {{ $name }}-{{ $ca }}-ca
{{- end }}
---
# `ferroctl` in the pods uses it as a client, too.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-server
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-server
  dnsNames:
    - localhost
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}.svc.{{ $suffix }}
    - "*.{{ $domain }}"
    - "*.{{ $domain }}.{{ $suffix }}"
    {{- range .Values.tls.extraNames }}
    - {{ . | quote }}
    {{- end }}
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: {{ $name }}-client-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-peer
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-peer
  dnsNames:
    - "*.{{ $domain }}"
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: {{ $name }}-peer-ca
---
# For programs that use the cluster.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-client
  labels:
    {{- include "ferrod.labels" . | nindent 4 }}
spec:
  commonName: {{ $name }}-client
  secretName: {{ $name }}-client
  usages: [digital signature, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: {{ $name }}-client-ca
{{- end }}
