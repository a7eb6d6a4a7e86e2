target_sources(gtm-lib PRIVATE
	evidence.c
	ground.c
	map.c
	network.c
	survey.c
)
