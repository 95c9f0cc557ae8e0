# Three nodes, a deployment whose pods run there, and an object that is changed again and again.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Node, metadata: {name: node-1}, status: {allocatable: {cpu: 32, memory: 256Gi, pods: 110}}}
- {apiVersion: v1, kind: Node, metadata: {name: node-2}, status: {allocatable: {cpu: 32, memory: 256Gi, pods: 110}}}
- {apiVersion: v1, kind: Node, metadata: {name: node-3}, status: {allocatable: {cpu: 32, memory: 256Gi, pods: 110}}}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: counter}
  data: {count: "0"}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 12
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: "web:1"}]}
