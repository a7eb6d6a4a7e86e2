# The GTM that clients query first stops answering.
# The target, URL and clients are discovered from the cluster. `auto` values are derived from its TTL and steering settings.
# `meridianctl drill plan` shows them. Override them with --target, --url and --url-ca; see docs/guides/operations/drills.md.
name: gtm-loss
owner: on-call
hypothesis: Without one GTM, some requests wait for a second name server, and no request fails.

target: {pick: gtm}
fault: {kind: kill}
duration: auto

abort: {p99_floor: 2500ms}
objectives:
  availability: 100
  p99: 2500ms
  recovered_within: auto
