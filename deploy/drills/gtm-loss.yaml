# The name server that clients query first falls silent.
# The target, the URL and the clients come from the cluster, and `auto` from its TTL and steering settings.
# `meridianctl drill plan` shows them. --target, --url and --url-ca replace them; see docs/drills.md.
name: gtm-loss
owner: on-call
hypothesis: Without one GTM, some requests wait for a second name server, and none fails.

target: {pick: gtm}
fault: {kind: kill}
duration: auto

abort: {p99_floor: 2500ms}
objectives:
  availability: 100
  p99: 2500ms
  recovered_within: auto
