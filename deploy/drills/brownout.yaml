# A region becomes slow and flaky, and stays up.
# For the cluster of deploy/quickstart; docs/drills.md says how to make it yours.
name: brownout
owner: on-call
hypothesis: A slow and flaky eu-west hurts its own users alone, and steering does not flap.

target: {region: eu-west}
fault: {kind: brownout, latency: 300ms, errors: 20, capacity_cut: 50}
ramp: 5s
duration: 10s

limits: {capacity: 34}    # one of three equal regions is more than the usual 30%
abort: {errors: 40, p99_floor: 8s, blind: 15s}
objectives:
  availability: 80
  recovered_within: 90s

clients:
  url: https://www.meridian.example:8443/
  ca: ../../state/demo/ca.pem
  resolvers: [127.0.53.1:5353, 127.0.53.2:5353]
  timeout: 10s    # slow is to be measured, not counted as failed
  expect: region=
observers:
  - {name: dublin, subnet: 193.1.0.0/16, clients: 10}    # run by meridianctl itself
  - {name: virginia, subnet: 128.8.0.0/16, clients: 5, member: us-east-1}
  - {name: singapore, subnet: 165.21.0.0/16, clients: 5, member: ap-southeast-1}
