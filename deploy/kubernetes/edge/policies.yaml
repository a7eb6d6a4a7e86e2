apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: meridian-edge}
spec:
  minAvailable: 1 # raise it to the number of edges that your peak load needs
  selector:
    matchLabels: {app.kubernetes.io/name: meridian-edge}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: meridian-edge}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: meridian-edge}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http, protocol: TCP}, {port: https, protocol: TCP}, {port: http3, protocol: UDP}]
    - from:
        - ipBlock: {cidr: 10.0.0.0/8} # the nodes of all regions
        - podSelector: {}
      ports: [{port: gossip-udp, protocol: UDP}, {port: gossip-tcp, protocol: TCP}, {port: rescue, protocol: TCP}]
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports: [{port: admin, protocol: TCP}]
