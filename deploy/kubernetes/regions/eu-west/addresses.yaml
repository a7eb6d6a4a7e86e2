# Public addresses that you have reserved. Some clouds want them in an annotation instead.
apiVersion: v1
kind: Service
metadata: {name: meridian-edge}
spec: {loadBalancerIP: 203.0.113.10}
---
apiVersion: v1
kind: Service
metadata: {name: meridian-gtm}
spec: {loadBalancerIP: 192.0.2.53}
