# A region's public ports drop all packets. Gossip keeps working, so its edges look healthy.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: port-blackhole
owner: on-call
hypothesis: Probes from other regions take the unreachable addresses out of DNS, and errors end within about one TTL.

target: {pick: region}
fault: {kind: port-blackhole}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {errors: auto, p99_floor: 2s}    # the region's clients fail until their DNS answers expire
objectives:
  decided_within: auto
  moved_within: auto
  errors_end_within: auto
  availability: auto
  recovered_within: auto
