node: {name: bench, region: bench}
log: {level: warn}
dns:
  listen: ['127.0.0.1:@PORT@']
  workers: 1
  zones:
    - name: example.test
      file: '@ZONE@'
      steer: [{name: www.geo.example.test, service: web}]
regions:
  - {name: first, location: {latitude: 15, longitude: -90}, static_addresses: [192.0.2.1]}
  - {name: second, location: {latitude: 40, longitude: 75}, static_addresses: [198.51.100.1]}
geography: {database: '@MMDB@'}
