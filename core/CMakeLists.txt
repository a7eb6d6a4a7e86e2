# core: what all three programs stand on. It knows no HTTP, no DNS and no gossip.
add_library(core STATIC)
target_sources(core PRIVATE
	admin.c
	admin_page.c
	admin_stream.c
	admin_who.c
	arena.c
	audit.c
	buf.c
	chain.c
	common_conf.c
	path_check.c
	conf.c
	conf_bind.c
	conf_errors.c
	conf_help.c
	conf_scalar.c
	conf_text.c
	conf_tree.c
	conf_units.c
	conf_yaml.c
	cpu_count.c
	errands.c
	error.c
	file_watch.c
	format.c
	hash.c
	json.c
	limit_rate.c
	limit_table.c
	log.c
	log_file.c
	log_mail.c
	log_message.c
	loop.c
	loop_thread.c
	mailbox.c
	metrics.c
	metrics_text.c
	must.c
	process.c
	process_metrics.c
	program.c
	rights.c
	rng.c
	sandbox.c
	saved.c
	siphash.c
	small_file.c
	snapshot.c
	storage.c
	state_writer.c
	syslog.c
	timeline.c
	url_user.c
	var.c
	watchdog.c
)
target_link_libraries(core PUBLIC
	meridian-flags Threads::Threads
	PkgConfig::LIBEVENT PkgConfig::OPENSSL PkgConfig::CARES PkgConfig::CURL
	PkgConfig::YAML PkgConfig::JANSSON PkgConfig::BSD PkgConfig::MAXMINDDB PkgConfig::XXHASH
	PkgConfig::SECCOMP)
add_subdirectory(change)
add_subdirectory(net)
