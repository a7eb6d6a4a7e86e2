node: {name: bench, region: bench}
workers: 1
log: {level: warn}
listeners:
  - {name: http, address: '127.0.0.1:@HTTP@'}
  - {name: https, address: '127.0.0.1:@HTTPS@', tls: {certificates: [{certificate: '@CERT@', key: '@KEY@'}]}}
pools:
  - {name: origin, origins: [{address: '127.0.0.1:@ORIGIN@'}]}
stores:
  - {name: main, memory: 256MiB}
services:
  - name: bench
    hosts: ['*']
    routes:
      - {path: {prefix: /c/}, proxy: {pool: origin}, cache: {store: main}}
      - {path: {prefix: /z/}, proxy: {pool: origin}, compress: {encodings: [gzip], levels: {gzip: 1}}}
      - {path: {prefix: /}, proxy: {pool: origin}}
