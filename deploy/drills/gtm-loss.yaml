# The name server that clients ask first falls silent. Conduct it through the other one.
# For the cluster of deploy/quickstart; docs/drills.md says how to make it yours.
name: gtm-loss
owner: on-call
hypothesis: Without gtm-2, some visits wait for a second name server, and none fails.

target: {members: [gtm-2]}
fault: {kind: kill}
duration: 12s

abort: {p99_floor: 2500ms}
objectives:
  availability: 100
  p99: 2500ms
  recovered_within: 90s

clients:
  url: https://www.meridian.example:8443/
  ca: ../../state/demo/ca.pem
  resolvers: [127.0.53.2:5353, 127.0.53.1:5353]
  expect: region=
observers:
  - {name: dublin, subnet: 193.1.0.0/16, clients: 10}    # run by meridianctl itself
  - {name: virginia, subnet: 128.8.0.0/16, clients: 5, member: us-east-1}
  - {name: singapore, subnet: 165.21.0.0/16, clients: 5, member: ap-southeast-1}
