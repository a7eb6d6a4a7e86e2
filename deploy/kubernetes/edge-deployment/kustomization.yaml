# An alternative to ../edge: a fixed number of edges on the labelled nodes, at most one on each.
bases: [../edge]
patchesJson6902:
  - target: {group: apps, version: v1, kind: DaemonSet, name: meridian-edge}
    path: deployment.yaml
