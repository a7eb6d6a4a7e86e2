# A name server. From here to a cluster: docs/multi-region.md. All keys: meridian-gtm --print-config-help
node: {name: gtm-1, region: control}
cluster:
  listen: 192.0.2.53:7946
  join: [192.0.2.53:7946, 198.51.100.53:7946]
  keyring: /var/lib/meridian-gtm/cluster.keys
  identity: /var/lib/meridian-gtm/identity
admin:
  listen: 127.0.0.1:9101
  socket: /run/meridian-gtm/admin.sock
  audit_log: /var/lib/meridian-gtm/audit.log
process: {takeover: /run/meridian-gtm/takeover.sock}
# drills: {allow: true}   # lets `meridianctl drill` inject faults here: docs/drills.md
state_folder: /var/lib/meridian-gtm
dns:
  listen: ["0.0.0.0:53", "[::]:53"]
  zones:
    - name: example.com
      file: example.com.zone
      # dnssec: {keys: keys}
      steer:
        - {name: api.example.com, service: api, policy: nearest, ttl: 30s, answers: 1}
regions:
  - {name: eu-west, location: {latitude: 53.35, longitude: -6.26}, addresses: [203.0.113.0/26]}
  - {name: us-east, location: {latitude: 38.95, longitude: -77.45}, addresses: [203.0.113.64/26]}
  - {name: ap-southeast, location: {latitude: 1.35, longitude: 103.82}, addresses: [203.0.113.128/26]}
fallback: {api.example.com: [203.0.113.10]}
geography: {database: /usr/share/meridian/country.mmdb}
