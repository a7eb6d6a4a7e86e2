# What stands between two @ is filled in for each pod, by ../common/prepare.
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
state_folder: /var/lib/meridian-edge
workers: 2 # as many as the pod asks for processors
limits: {buffers: 256MiB, connections: 30000} # with the store, within the pod's memory
timeouts: {drain_notice: 15s} # until the load balancer has noticed
listeners:
  - {name: http, address: "0.0.0.0:8080"}
  - name: https
    address: 0.0.0.0:8443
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
