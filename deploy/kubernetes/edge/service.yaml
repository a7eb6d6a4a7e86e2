apiVersion: v1
kind: Service
metadata: {name: meridian-edge}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # preserves client addresses, which steering needs
  selector: {app.kubernetes.io/name: meridian-edge}
  ports:
    - {name: http, port: 80, targetPort: http, protocol: TCP}
    - {name: https, port: 443, targetPort: https, protocol: TCP}
    - {name: http3, port: 443, targetPort: http3, protocol: UDP} # unused until edge.yaml has `http3: true`
