# ../discovery/role.yaml grants its only permissions.
apiVersion: v1
kind: ServiceAccount
metadata: {name: meridian-edge}
