# The traffic simulator, and the oracle, which links nothing of ours.
add_executable(steer-sim main.c connections.c errors.c gtms.c people.c scenarios.c score.c traffic.c ../rtt.c)
target_link_libraries(steer-sim PRIVATE gtm-lib edge-lib meridian-flags)
add_executable(steer-oracle oracle.c)
target_link_libraries(steer-oracle PRIVATE meridian-flags m)
set_target_properties(steer-sim steer-oracle PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Under the sanitizers a small world, for what they find; the targets are for one of full size.
if(MERIDIAN_SANITIZE)
	foreach(scenario wrong-geography drain gtm-partition half-world cold-restart origin-errors)
		add_test(NAME sim.steer.${scenario} COMMAND steer-sim ${scenario} meridian 1 1000 {})
		set_tests_properties(sim.steer.${scenario} PROPERTIES TIMEOUT 300 LABELS sim)
	endforeach()
	add_test(NAME sim.steer.keep-alive COMMAND steer-sim drain:50 meridian 1 1000 {})
	set_tests_properties(sim.steer.keep-alive PROPERTIES TIMEOUT 300 LABELS sim)
	return()
endif()

# meridian_steer_test(NAME arguments of run.py…): sim.steer.NAME
function(meridian_steer_test name)
	add_test(NAME sim.steer.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${ARGN} --build ${CMAKE_BINARY_DIR})
	set_tests_properties(sim.steer.${name} PROPERTIES TIMEOUT 900 LABELS "sim;seeds")
endfunction()

meridian_steer_test(main_targets steady region-loss drain flash-crowd gtm-partition origin-errors
	steady:100 flash-crowd:100)
meridian_steer_test(targets)
set_tests_properties(sim.steer.targets PROPERTIES LABELS sim-long)
foreach(what in-flight damping hold trials patience errors)
	meridian_steer_test(without.${what} --without ${what})
	set_tests_properties(sim.steer.without.${what} PROPERTIES LABELS sim-long)
endforeach()
