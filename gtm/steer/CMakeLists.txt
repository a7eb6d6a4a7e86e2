target_sources(gtm-lib PRIVATE
	explain.c
	explain_unreachable.c
	hints.c
	overrides.c
	report.c
	route.c
	seal.c
	sight.c
	steer.c
	subnets.c
	table.c
	warnings.c
)
