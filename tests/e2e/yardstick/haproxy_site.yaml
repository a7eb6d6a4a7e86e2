# haproxy_site.cfg, said to meridian-edge.
node: {name: edge-1, region: eu-west}

limits: {connections: 4096}                               # maxconn
log: {target: syslog, syslog: {server: "127.0.0.1:514", facility: local0}}
access_log: {syslog: {server: "127.0.0.1:514", facility: local0}}

timeouts: {client_header: 30s, client_body: 30s, client_write: 30s, keep_alive: 30s}   # timeout client

listeners:
  - name: https
    address: "0.0.0.0:443"
    tls: {certificates: [{certificate: site.pem}]}

services:
  - name: site
    hosts: ["*"]
    routes:
      - {path: {prefix: /api}, proxy: {pool: api}}        # acl path_beg, use_backend
      - {path: {prefix: /}, proxy: {pool: web}}           # default_backend

pools:
  - &api
    name: api
    balance: least_connections
    origins:
      - {address: "api-1.internal:8080", max_connections: 100}
      - {address: "api-2.internal:8080", max_connections: 100}
    queue: {timeout: 10s}                                 # timeout queue
    health_check: {http: {method: GET, path: /health, expect: ["200"]}}
    max_idle_connections: 0                               # http-server-close
    connect_timeout: 5s
    send_timeout: 30s                                     # timeout server is these three
    first_byte_timeout: 30s
    read_timeout: 30s
  - <<: *api                                              # as that one, but for this
    name: web
    origins: [{address: "web-1.internal:8080"}]
    health_check: {tcp: {}}
    queue: {}                                             # no max_connections, so nothing waits
