# A regional edge. All keys: meridian-edge --print-config-help
node:
  name: eu-west-1
  region: eu-west
  location: {latitude: 53.35, longitude: -6.26}
  addresses: [203.0.113.10, "2001:db8:10::1"]
  capacity: {requests_per_second: 20000}
cluster:
  listen: 192.0.2.5:7946
  join: [gtm-1.example.net:7946, gtm-2.example.net:7946]
  keyring: cluster.keys
  identity: identity
admin: {listen: "127.0.0.1:9101", socket: /run/meridian/edge-admin.sock}
process: {user: meridian, takeover: /run/meridian/edge-takeover.sock}
access_log: {file: /var/log/meridian/access.log}
listeners:
  - {name: http, address: "[::]:80"}
  - name: https
    address: "[::]:443"
    tls: {certificates: [{certificate: api.crt, key: api.key}]}
  - {name: rescue, address: "192.0.2.5:7947", rescue: true}   # for other edges: docs/rescue.md
pools:
  - name: app
    origins:
      - {address: "app-1.internal:8080", weight: 3}
      - {address: "app-2.internal:8080"}
    health_check: {http: {path: /health}, interval: 2s}
services:
  - name: api
    hosts: [api.example.com]
    routes:
      - {path: {prefix: /}, proxy: {pool: app}}
