# A region is emptied, edge by edge, as before maintenance.
# For the cluster of deploy/quickstart; docs/drills.md says how to make it yours.
name: region-drain
owner: on-call
hypothesis: eu-west can be drained, and no user notices.

target: {region: eu-west}
fault: {kind: drain}
ramp: 2s
duration: 15s

limits: {capacity: 34}    # one of three equal regions is more than the usual 30%
abort: {p99_floor: 2s}
objectives:
  decided_within: 7s
  moved_within: 14s
  availability: 100
  recovered_within: 90s

clients:
  url: https://www.meridian.example:8443/
  ca: ../../state/demo/ca.pem
  resolvers: [127.0.53.1:5353, 127.0.53.2:5353]
  expect: region=
observers:
  - {name: dublin, subnet: 193.1.0.0/16, clients: 10}    # run by meridianctl itself
  - {name: virginia, subnet: 128.8.0.0/16, clients: 5, member: us-east-1}
  - {name: singapore, subnet: 165.21.0.0/16, clients: 5, member: ap-southeast-1}
