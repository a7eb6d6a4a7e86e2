# A region adds latency and fails some requests, but stays up.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: brownout
owner: on-call
hypothesis: A degraded region affects only its own users, and steering does not flap.

target: {pick: region}
fault: {kind: brownout, latency: 300ms, errors: 20, capacity_cut: 50}
ramp: 5s
duration: 10s

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {errors: 40, p99_floor: 8s, observer_timeout: 15s}
objectives:
  availability: 80
  recovered_within: auto

clients: {timeout: 10s}    # slow requests are measured, not counted as failed
