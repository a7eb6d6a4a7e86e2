# ctl: meridianctl. ctl-lib is for its unit tests.
add_library(ctl-lib STATIC)
target_sources(ctl-lib PRIVATE
	ask.c
	cmd_audit.c
	cmd_certificates.c
	cmd_cluster.c
	cmd_complete.c
	cmd_config.c
	cmd_dnssec.c
	cmd_drain.c
	cmd_drill.c
	cmd_events.c
	cmd_explain.c
	cmd_help.c
	cmd_keyring.c
	cmd_override.c
	cmd_pool.c
	cmd_purge.c
	cmd_status.c
	cmd_top.c
	command.c
	config_check.c
	glance.c
	local_admin.c
	problems.c
	suggest.c
	table.c
	watch.c
	drill/aborts.c
	drill/chart.c
	drill/conductor.c
	drill/diagnose.c
	drill/discover.c
	drill/eyes.c
	drill/file.c
	drill/file_keys.c
	drill/judge.c
	drill/objectives.c
	drill/page.c
	drill/plan.c
	drill/record.c
	drill/report.c
	drill/run.c
	drill/shelf.c
	drill/sights.c
	drill/survey.c
	drill/text.c
	drill/words.c
)
meridian_embed(ctl-lib drill_page_css drill/page.css)
target_link_libraries(ctl-lib PUBLIC cluster core)

add_executable(meridianctl main.c)
target_link_libraries(meridianctl PRIVATE ctl-lib)
install(TARGETS meridianctl RUNTIME)
install(FILES completion/meridianctl DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES completion/_meridianctl DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES completion/meridianctl.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
