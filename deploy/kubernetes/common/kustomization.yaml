# What edges and GTMs share.
configMapGenerator:
  - {name: meridian-prepare, files: [prepare]}
