resources: [account.yaml, pods.yaml, service.yaml, policies.yaml]
configMapGenerator:
  - {name: meridian-edge, files: [edge.yaml]}
