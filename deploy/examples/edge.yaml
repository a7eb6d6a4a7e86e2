# Example configuration of an edge (reverse proxy) in a cluster. The manual is in /usr/share/doc/meridian:
# tutorials/multi-region.md sets up the cluster, and reference/edge.md describes every key.
node:
  name: eu-west-1
  region: eu-west
  addresses: [203.0.113.10]   # public IPv4 and IPv6 addresses, for DNS answers
  capacity: {requests_per_second: 20000}
cluster:
  listen: 203.0.113.10:7946
  join: [192.0.2.53:7946, 198.51.100.53:7946]
  keyring: /var/lib/meridian-edge/cluster.keys
  identity: /var/lib/meridian-edge/identity
admin:
  listen: 127.0.0.1:9101
  socket: /run/meridian-edge/admin.sock
  audit_log: /var/lib/meridian-edge/audit.log
process: {upgrade_socket: /run/meridian-edge/takeover.sock}
# drills: {allow: true}   # allows fault injection by `meridianctl drill`: see guides/operations/drills.md
state_directory: /var/lib/meridian-edge
access_log: {file: /var/log/meridian-edge/access.log}
forwarded: {request_id: true, request_id_response: true}   # X-Request-ID, for meridianctl tail --id
listeners:
  - {name: http, address: "0.0.0.0:80"}
  - {name: http6, address: "[::]:80"}
  # To serve HTTP/3, add `http3: true` to the next two listeners and open UDP port 443: see guides/proxy/http3.md.
  - {name: https, address: "0.0.0.0:443", tls: {certificates: [{certificate: api.crt, key: api.key}]}}
  - {name: https6, address: "[::]:443", tls: {certificates: [{certificate: api.crt, key: api.key}]}}
  - {name: rescue, address: "203.0.113.10:7947", rescue: true}   # requests from other regions' edges
stores:
  - {name: main, memory: 256MiB, disk: {path: /var/cache/meridian-edge, size: 1GiB}}
pools:
  - name: app
    origins:
      - {address: "app.internal:8080"}
    health_check: {http: {path: /health}, interval: 2s}
services:
  - name: api
    hosts: [api.example.com]
    routes:
      - {path: {prefix: /}, proxy: {pool: app}, cache: {store: main}}
