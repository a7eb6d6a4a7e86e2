# A region's origins pass their health checks and answer correctly, but take 4 s longer.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: slow-region
owner: on-call
hypothesis: Steering moves the users of a slow region to a fast one, and no request fails.

target: {pick: region}
fault: {kind: origin-slow, latency: 4s}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {p99_floor: 10s, observer_timeout: 15s}
objectives:
  decided_within: auto
  moved_within: auto
  availability: 99
  recovered_within: auto

clients: {bypass_cache: true, timeout: 10s}    # slow requests are measured, not counted as failed
