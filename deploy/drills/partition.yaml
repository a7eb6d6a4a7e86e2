# A region loses all other members, but not its clients. GTMs with outside probes would leave it up.
# For the cluster of deploy/quickstart; docs/drills.md says how to make it yours.
name: partition
owner: on-call
hypothesis: Cut off from the cluster, eu-west serves whoever still comes, and finds its way back by itself.

target: {region: eu-west}
fault: {kind: partition, from: [us-east, ap-southeast, control]}
duration: 15s

limits: {capacity: 34}    # one of three equal regions is more than the usual 30%
abort: {p99_floor: 2s}
objectives:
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
