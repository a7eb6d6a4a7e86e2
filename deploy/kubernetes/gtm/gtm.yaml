# ../common/prepare replaces each placeholder between two @ signs when a pod starts.
node: {name: "@MEMBER@", region: "@REGION@"}
cluster:
  listen: 0.0.0.0:7948
  advertise: "@HOST_IP@:7948"
  join: [@JOIN@]
  keyring: /secrets/keyring/cluster.keys
  identity: /var/lib/meridian-gtm/identity
admin:
  listen: 0.0.0.0:9101
  allow: [@READERS@]
  socket: /run/meridian-gtm/admin.sock
  audit_log: /var/lib/meridian-gtm/audit.log
state_directory: /var/lib/meridian-gtm
dns:
  listen: ["0.0.0.0:5353"]
  workers: 1 # equal to the pod's CPU request
  zones:
    - name: example.com
      file: example.com.zone
      steer:
        - {name: api.example.com, service: api, ttl: 30s}
regions:
  - {name: eu-west, location: {latitude: 53.35, longitude: -6.26}, addresses: [203.0.113.0/26]}
  - {name: us-east, location: {latitude: 38.95, longitude: -77.45}, addresses: [203.0.113.64/26]}
fallback: {api.example.com: [203.0.113.10]}
geography: {database: /usr/share/meridian/country.mmdb}
