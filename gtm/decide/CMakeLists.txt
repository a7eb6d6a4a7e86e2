target_sources(gtm-lib PRIVATE
	contact.c
	flow.c
	forecast.c
	orders.c
	pilot.c
	pilot_course.c
	pilot_gates.c
	pilot_logbook.c
	pilot_rescue.c
	room.c
	room_lag.c
	signs.c
	steer_conf.c
	verdict.c
)
