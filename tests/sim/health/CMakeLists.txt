# The health simulator: docs/internals/health-simulation.md.
add_executable(health-sim main.c cases.c cluster.c edge_health.c faults.c generate.c oracle.c probe_health.c score.c
	traffic.c)
target_link_libraries(health-sim PRIVATE gtm-lib edge-lib meridian-flags m)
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
