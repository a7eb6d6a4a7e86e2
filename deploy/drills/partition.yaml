# A region loses contact with all other members, but not with its clients.
# The target, the URL and the clients come from the cluster, and `auto` from its TTL and steering settings.
# `meridianctl drill plan` shows them. --target, --url and --url-ca replace them; see docs/drills.md.
name: partition
owner: on-call
hypothesis: A region that is cut off from the cluster keeps serving, and rejoins automatically.

target: {pick: region}
fault: {kind: partition}
duration: auto

limits: {capacity: 34}    # one of three equal regions is more than the default of 30%
abort: {p99_floor: 2s}
objectives:
  availability: 100
  recovered_within: auto
