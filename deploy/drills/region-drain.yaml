# A region is drained, edge by edge, as before maintenance.
# The target, the URL and the clients come from the cluster, and `auto` from its TTL and steering settings.
# `meridianctl drill plan` shows them. --target, --url and --url-ca replace them; see docs/drills.md.
name: region-drain
owner: on-call
hypothesis: A region can be drained, and no user notices.

target: {pick: region}
fault: {kind: drain}
ramp: 2s
duration: auto

limits: {capacity: 34}    # one of three equal regions is more than the default of 30%
abort: {p99_floor: 2s}
objectives:
  decided_within: auto
  moved_within: auto
  availability: 100
  recovered_within: auto
