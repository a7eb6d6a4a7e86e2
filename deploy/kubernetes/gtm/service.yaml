apiVersion: v1
kind: Service
metadata: {name: meridian-gtm}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # preserves client addresses, which steering needs
  selector: {app.kubernetes.io/name: meridian-gtm}
  ports:
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
