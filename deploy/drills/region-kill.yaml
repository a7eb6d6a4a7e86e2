# All edges of a region die at once.
# The target, the URL and the clients come from the cluster, and `auto` from its TTL and steering settings.
# `meridianctl drill plan` shows them. --target, --url and --url-ca replace them; see docs/drills.md.
name: region-kill
owner: on-call
hypothesis: When a region dies, its users see errors for about one TTL, and are then served by the next region.

target: {pick: region}
fault: {kind: kill}
duration: auto

limits: {capacity: 34}    # one of three equal regions is more than the default of 30%
abort: {errors: auto, p99_floor: 2s}    # the region's clients fail until their DNS answers expire
objectives:
  decided_within: auto
  moved_within: auto
  errors_end_within: auto
  availability: auto
  recovered_within: auto
