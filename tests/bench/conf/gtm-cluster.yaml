node: {name: gtm, region: bench}
cluster: {listen: '127.0.0.1:@GOSSIP@', keyring: '@SECRETS@/ca/cluster.keys', identity: '@SECRETS@/gtm'}
regions: [{name: bench, location: {latitude: 0, longitude: 0}, addresses: [127.0.0.0/8]}]
dns:
  listen: ['127.0.0.1:@PORT@']
  zones: [{name: example.test, file: '@DIR@/zone', steer: [{name: www.example.test, service: bench}]}]
