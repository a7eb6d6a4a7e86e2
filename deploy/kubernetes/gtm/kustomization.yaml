resources: [pods.yaml, service.yaml, policies.yaml]
configMapGenerator:
  - {name: meridian-gtm, files: [gtm.yaml, example.com.zone]}
