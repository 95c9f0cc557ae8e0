---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ferrod-client-ca
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  isCA: true
  commonName: ferrod-client-ca
  secretName: ferrod-client-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: ferrod-self-signed
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ferrod-peer-ca
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  isCA: true
  commonName: ferrod-peer-ca
  secretName: ferrod-peer-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: ferrod-self-signed
---
# `ferroctl` in the pods uses it as a client, too.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ferrod-server
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  secretName: ferrod-server
  dnsNames:
    - localhost
    - ferrod
    - ferrod.ferrod
    - ferrod.ferrod.svc
    - ferrod.ferrod.svc.cluster.local
    - "*.ferrod-members.ferrod.svc"
    - "*.ferrod-members.ferrod.svc.cluster.local"
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: ferrod-client-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ferrod-peer
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  secretName: ferrod-peer
  dnsNames:
    - "*.ferrod-members.ferrod.svc"
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: ferrod-peer-ca
---
# For programs that use the cluster.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ferrod-client
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  commonName: ferrod-client
  secretName: ferrod-client
  usages: [digital signature, client auth]
  privateKey:
    algorithm: ECDSA
  issuerRef:
    name: ferrod-client-ca
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ferrod-self-signed
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ferrod-client-ca
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  ca:
    secretName: ferrod-client-ca
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ferrod-peer-ca
  labels:
    app.kubernetes.io/name: ferrod
    app.kubernetes.io/instance: ferrod
spec:
  ca:
    secretName: ferrod-peer-ca
