- {op: replace, path: /kind, value: Deployment}
- {op: add, path: /spec/replicas, value: 2}
# A new pod may need the node of an old one.
- {op: add, path: /spec/strategy, value: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}}
