# A region's origins pass their health checks, but never answer a request.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: origin-hang
owner: on-call
hypothesis: The edges report the stalled requests, and steering moves the region's users to a region that works.

target: {pick: region}
fault: {kind: origin-hang}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {errors: auto, p99_floor: 10s, observer_timeout: 15s}    # the region's clients fail until their DNS answers expire
objectives:
  decided_within: auto
  moved_within: auto
  errors_end_within: auto
  availability: auto
  recovered_within: auto

clients: {bypass_cache: true, timeout: 10s}    # long enough for an edge to count a request as stalled
