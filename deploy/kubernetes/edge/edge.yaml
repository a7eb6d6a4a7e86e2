# ../common/prepare replaces each placeholder between two @ signs when a pod starts.
node:
  name: "@MEMBER@"
  region: "@REGION@"
  addresses: [@EDGE_ADDRESSES@]
  capacity: {requests_per_second: 10000, cpu: 80}
cluster:
  listen: 0.0.0.0:7946
  advertise: "@HOST_IP@:7946"
  join: [@JOIN@]
  keyring: /secrets/keyring/cluster.keys
  identity: /var/lib/meridian-edge/identity
admin: {listen: "0.0.0.0:9101", allow: [@READERS@], socket: /run/meridian-edge/admin.sock}
state_directory: /var/lib/meridian-edge
workers: 2 # equal to the pod's CPU request
limits: {buffers: 256MiB, connections: 30000} # these and the cache store must fit the pod's memory limit
timeouts: {drain_notice: 15s} # time for the load balancer to remove the pod
listeners:
  - {name: http, address: "0.0.0.0:8080", public_port: 80} # as in service.yaml
  - name: https
    address: 0.0.0.0:8443
    public_port: 443
    # http3: true # read docs/guides/proxy/http3.md first
    tls: {certificates: [{certificate: /secrets/tls/tls.crt, key: /secrets/tls/tls.key}]}
  - {name: rescue, address: "0.0.0.0:7947", advertise: "@HOST_IP@:7947", rescue: true}
stores:
  - {name: main, memory: 384MiB}
pools:
  - name: app
    origins: [{address: "app.default.svc.cluster.local:8080"}]
    health_check: {http: {path: /health}, interval: 2s}
services:
  - name: api
    hosts: [api.example.com]
    routes:
      - {path: {prefix: /}, proxy: {pool: app}, cache: {store: main}}
