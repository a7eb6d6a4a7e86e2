# The primary's origins fail, and all users switch to the standby. After the fault, the drill moves them back.
# It tests the first steered name with `failback: manual`. Without one, it tests the first name's automatic failback.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: active-passive
owner: on-call
hypothesis: The users of a failed region switch to another one, and return only with the failback.

target: {pick: region}
fault: {kind: origins}
duration: auto
failback: true    # the drill does not switch your database

limits: {capacity: 50, regions_up: 1}    # a primary and a standby of equal size
abort: {errors: auto, p99_floor: 2s}    # requests fail until the standby is active
objectives:
  decided_within: auto
  moved_within: auto
  errors_end_within: auto
  recovered_within: auto

clients: {bypass_cache: true}
