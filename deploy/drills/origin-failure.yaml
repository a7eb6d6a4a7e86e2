# All origins of a region refuse connections, and fail their health checks.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: origin-failure
owner: on-call
hypothesis: When a region's origins fail, its edges forward requests to another region until DNS has moved the users.

target: {pick: region}
fault: {kind: origins}
duration: auto

limits: {capacity: 34}    # one of three equal regions exceeds the default limit of 30%
abort: {p99_floor: 2s}
objectives:
  decided_within: auto
  moved_within: auto
  availability: 99    # needs rescue listeners: docs/guides/dns/rescue.md
  recovered_within: auto
