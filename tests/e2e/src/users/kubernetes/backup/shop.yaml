# What a namespace has besides its config maps: a kind for each rule of keys, and objects with owners.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {password: open-sesame}}
- {apiVersion: v1, kind: Service, metadata: {name: till}, spec: {selector: {app: till}, ports: [{port: 80}]}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader}}
- {apiVersion: example.com/v1, kind: Shelf, metadata: {name: top}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: door}
  spec: {defaultBackend: {service: {name: till, port: {number: 80}}}}
- apiVersion: v1
  kind: ReplicationController
  metadata: {name: porter}
  spec:
    template:
      metadata: {labels: {app: porter}}
      spec: {containers: [{name: porter, image: "porter:1"}]}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: till}
  spec:
    replicas: 5
    selector: {matchLabels: {app: till}}
    template:
      metadata: {labels: {app: till}}
      spec: {containers: [{name: till, image: "till:1"}]}
