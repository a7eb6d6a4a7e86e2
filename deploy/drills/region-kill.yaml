# All edges of a region die at once.
# For the cluster of deploy/quickstart; docs/drills.md says how to make it yours.
name: region-kill
owner: on-call
hypothesis: When eu-west dies, its users see errors for about one TTL, and are then served by us-east.

target: {region: eu-west}
fault: {kind: kill}
duration: 20s

limits: {capacity: 34}    # one of three equal regions is more than the usual 30%
abort: {errors: 75, p99_floor: 2s}    # half of the clients are near eu-west, and fail until their answers end
objectives:
  decided_within: 10s
  moved_within: 15s
  errors_end_within: 15s
  availability: 70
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
