# A region loses contact with all other members, but not with its clients.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: partition
owner: on-call
hypothesis: A region that is cut off from the cluster keeps serving, and rejoins automatically.

target: {pick: region}
fault: {kind: partition}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {p99_floor: 2s}
objectives:
  availability: 100
  recovered_within: auto
