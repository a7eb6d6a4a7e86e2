apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: meridian-gtm}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: meridian-gtm}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: meridian-gtm}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: meridian-gtm}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: dns-udp, protocol: UDP}, {port: dns-tcp, protocol: TCP}]
    - from:
        - ipBlock: {cidr: 10.0.0.0/8} # the nodes of all regions
        - podSelector: {}
      ports: [{port: gossip-udp, protocol: UDP}, {port: gossip-tcp, protocol: TCP}]
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports: [{port: admin, protocol: TCP}]
