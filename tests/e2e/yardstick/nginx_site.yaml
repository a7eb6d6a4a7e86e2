# nginx_site.conf, said to meridian-edge.
node: {name: edge-1, region: eu-west}

workers: 0                                                # worker_processes auto
limits: {connections: 8192}                               # worker_connections, of eight workers

stores:                                                   # proxy_cache_path
  - name: app_cache
    memory: 64MiB                                         # keys_zone: here it holds responses, not keys alone
    disk: {path: cache, size: 1GiB}                       # max_size
    inactive: 60m

pools:
  - name: app                                             # upstream
    balance: least_connections
    origins:
      - {address: "app-1.internal:8080", weight: 3}
      - {address: "app-2.internal:8080"}
    max_fails: 3
    fail_timeout: 30s
    max_idle_connections: 32                              # keepalive
    connect_timeout: 5s
    send_timeout: 30s
    first_byte_timeout: 30s                               # proxy_read_timeout is both of these
    read_timeout: 30s

listeners:
  - name: https
    address: "0.0.0.0:443"                                # HTTP/2 is on
    tls:
      certificates: [{certificate: www.crt, key: www.key}]
      min_version: "1.2"
      max_version: "1.3"
      ciphers: ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256
tls: {session_timeout: 10m}                               # all workers share sessions

forwarded: {x_real_ip: true}                              # X-Forwarded-For, -Proto and -Host are on
access_log: {file: access.log}

services:
  - name: www
    hosts: [www.example.com]
    hsts: {max_age: 365d, include_subdomains: true}
    response_headers:                                     # on every answer, as with `always`
      set:
        X-Frame-Options: SAMEORIGIN
        X-Content-Type-Options: nosniff
        X-XSS-Protection: "1; mode=block"
    routes:
      - path: {prefix: /}
        proxy: {pool: app, buffer_response: 128KiB}       # proxy_buffers 8 16k
        cache:
          store: app_cache
          valid: {"200": 60m, "302": 60m, "404": 1m}
          key: {scheme: true, host: true, query: all}     # $scheme$host$request_uri, which it is anyhow
          bypass: [$header_x_refresh]
        compress:
          encodings: [gzip]
          types: [text/html, text/css, application/json, application/javascript]   # nginx implies text/html
          min_size: 1000B
      - path: {exact: /health}
        respond: {status: 200, body: "healthy\n"}
        access_log: false
      - path: {prefix: /static/}
        files: {root: www, expires: 30d}                  # Cache-Control: public comes with it
