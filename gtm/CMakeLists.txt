# gtm: the authoritative DNS server. gtm-lib is all of it but main().
add_library(gtm-lib STATIC)
target_sources(gtm-lib PRIVATE
	arrival.c
	control.c
	control_book.c
	control_gauges.c
	control_drill.c
	control_logbook.c
	control_probes.c
	control_reload.c
	control_steer.c
	control_zones.c
	dnssec_page.c
	follower.c
	gtm_admin.c
	gtm_conf.c
	gtm_keys.c
	gtm_overview.c
	gtm_plain.c
	gtm_plan.c
	gtm_seal.c
	gtm_self.c
	gtm_signing.c
	gtm_steering.c
	gtm_transfers.c
	incoming.c
	notifier.c
	override_page.c
	parents.c
	pin.c
	probe_asks.c
	probe_conf.c
	pull.c
	refresher.c
	server/answer.c
	server/answer_opt.c
	server/answer_proof.c
	server/answer_self.c
	server/answer_zone.c
	server/cookie.c
	server/dnstap.c
	server/gtm_metrics.c
	server/query.c
	server/query_log.c
	server/response_limit.c
	server/tally.c
	server/tcp.c
	server/transfer.c
	server/tsig.c
	server/udp.c
	worker.c
	zone_changes.c
	zone/image.c
	zone/image_make.c
	zone/image_read.c
	zone/nsec3.c
	zone/wire.c
	zone/zone.c
	zone/zone_build.c
	zone/zone_chain.c
	zone/zone_diff.c
	zone/zone_generate.c
	zone/zone_load.c
	zone/zone_name.c
	zone/zone_nodes.c
	zone/zone_order.c
	zone/zone_patch.c
	zone/zone_plain.c
	zone/zone_rdata.c
	zone/zone_repeat.c
	zone/zone_set.c
	zone/zone_table.c
	zone/zone_text.c
)
target_link_libraries(gtm-lib PUBLIC dashboard cluster core PkgConfig::FSTRM PkgConfig::LDNS m)
add_subdirectory(decide)
add_subdirectory(drill)
add_subdirectory(geo)
add_subdirectory(near)
add_subdirectory(sign)
add_subdirectory(steer)

add_executable(meridian-gtm main.c)
target_link_libraries(meridian-gtm PRIVATE gtm-lib)
install(TARGETS meridian-gtm DESTINATION ${CMAKE_INSTALL_BINDIR})
