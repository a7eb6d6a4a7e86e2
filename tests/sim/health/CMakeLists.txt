# The health simulator: docs/internals/health-simulation.md.

# The health code is compiled again, with a switch for each RULE(). These objects replace those in the libraries.
set(ruled cluster/model/*.c daemon/probe/probe_history.c daemon/probe/vantage_points.c edge/control/withdrawal.c
	edge/outcome/*.c edge/rescue/*.c gtm/health/*.c gtm/policy/active_passive.c
	gtm/policy/planner*.c gtm/proximity/rtt_*.c gtm/spillover/spillover.c gtm/steer/eligible_addresses.c gtm/steer/steer.c)
list(TRANSFORM ruled PREPEND ${CMAKE_SOURCE_DIR}/)
file(GLOB ruled CONFIGURE_DEPENDS ${ruled})
add_library(health-rules OBJECT EXCLUDE_FROM_ALL ${ruled})
target_link_libraries(health-rules PUBLIC gtm-lib edge-lib meridian-flags m)
target_compile_definitions(health-rules PUBLIC MERIDIAN_RULE_SWITCHES)
target_compile_options(health-rules PRIVATE -O2)
set_target_properties(health-rules PROPERTIES EXPORT_COMPILE_COMMANDS OFF)

add_executable(health-sim main.c cases.c cluster.c edge_health.c exchange.c faults.c generate.c oracle.c origins.c
	probe_health.c score.c traffic.c)
target_link_libraries(health-sim PRIVATE health-rules)
target_compile_options(health-sim PRIVATE -O2)
set_target_properties(health-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Under the sanitizers a few seeds run, and their scores are not checked.
if(MERIDIAN_SANITIZE)
	add_test(NAME sim.health.any COMMAND health-sim any 1 8)
	set_tests_properties(sim.health.any PROPERTIES TIMEOUT 300 LABELS sim)
	return()
endif()

add_test(NAME sim.health.cases COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py --cases --build ${CMAKE_BINARY_DIR})
add_test(NAME sim.health.seeds
	COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py --seeds 1-400 --baseline --build ${CMAKE_BINARY_DIR})
set_tests_properties(sim.health.cases sim.health.seeds PROPERTIES TIMEOUT 900 LABELS "sim;seeds")
