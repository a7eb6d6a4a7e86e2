# A region becomes slow and flaky, and stays up.
# The target, the URL and the clients come from the cluster, and `auto` from its TTL and steering settings.
# `meridianctl drill plan` shows them. --target, --url and --url-ca replace them; see docs/drills.md.
name: brownout
owner: on-call
hypothesis: A slow and flaky region hurts only its own users, and steering does not flap.

target: {pick: region}
fault: {kind: brownout, latency: 300ms, errors: 20, capacity_cut: 50}
ramp: 5s
duration: 10s

limits: {capacity: 34}    # one of three equal regions is more than the default of 30%
abort: {errors: 40, p99_floor: 8s, blind: 15s}
objectives:
  availability: 80
  recovered_within: auto

clients: {timeout: 10s}    # slow requests are measured, not counted as failed
