node: {name: bench, region: bench}
log: {level: warn}
dns:
  listen: ['127.0.0.1:@PORT@']
  workers: 1
  zones:
    - {name: example.test, file: '@ZONE@'}
