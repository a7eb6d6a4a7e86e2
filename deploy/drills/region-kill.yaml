# All edges of a region crash at the same time.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: region-kill
owner: on-call
hypothesis: When a region fails, its users see errors for about one TTL, and are then served by the next region.

target: {pick: region}
fault: {kind: kill}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {errors: auto, p99_floor: 2s}    # the region's clients fail until their DNS answers expire
objectives:
  decided_within: auto
  moved_within: auto
  errors_end_within: auto
  availability: auto
  recovered_within: auto
