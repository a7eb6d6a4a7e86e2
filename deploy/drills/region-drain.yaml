# A region is drained, edge by edge, as it would be for maintenance.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: region-drain
owner: on-call
hypothesis: A region can be drained without any failed request.

target: {pick: region}
fault: {kind: drain}
ramp: 2s
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {p99_floor: 2s}
objectives:
  decided_within: auto
  moved_within: auto
  availability: 100
  recovered_within: auto
