# In the place of ../edge: a number of edges, on any of the nodes with the label, one a node at most.
bases: [../edge]
patchesJson6902:
  - target: {group: apps, version: v1, kind: DaemonSet, name: meridian-edge}
    path: deployment.yaml
