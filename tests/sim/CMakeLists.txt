# tests/sim: the shipped core under a virtual clock and a seeded network.
if(MERIDIAN_FUZZ)
	return()
endif()

add_library(sim-world STATIC world.c net.c links.c rtt.c forge.c sight.c check.c)
target_link_libraries(sim-world PUBLIC cluster meridian-flags)
add_executable(meridian-sim sim.c watch.c scenario.c scenario_large.c scenario_rollout.c replicas.c)
target_link_libraries(meridian-sim PRIVATE sim-world)
set_target_properties(meridian-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# meridian_sim_test(NAME SCENARIO arguments…): sim.NAME
function(meridian_sim_test name scenario)
	add_test(NAME sim.${name} COMMAND meridian-sim ${scenario} ${ARGN})
	set_tests_properties(sim.${name} PROPERTIES TIMEOUT 300 LABELS sim)
endfunction()

# meridian_sim_break(WHAT SCENARIO INVARIANT): sim.break.WHAT
function(meridian_sim_break what scenario invariant)
	meridian_sim_test(break.${what} ${scenario} --seeds 3 --break ${what} --expect ${invariant} ${ARGN})
endfunction()

# What a user would notice, at sizes and distances of its own. tests/run --extended runs these under the
# sanitizers, and on the release build the 200 seeds below.
meridian_sim_test(clean_32 clean --members 32 --seeds 3)
meridian_sim_test(storm storm --members 100 --seeds 1)
meridian_sim_test(storm_world storm --members 100 --seeds 1 --net world)
meridian_sim_test(kill_32 kill --members 32 --seeds 4)
meridian_sim_test(silent_world silent --members 12 --seeds 10 --net world --loss 2)
meridian_sim_test(split_world split --members 32 --seeds 2 --net world)
meridian_sim_test(pauses pauses --members 100 --seeds 1)
meridian_sim_test(pair chaos --members 2 --seeds 20)
meridian_sim_test(three chaos --members 3 --seeds 40)
meridian_sim_test(news news --members 32 --seeds 1 --net world)
meridian_sim_test(outage outage --members 8 --silent 4 --seeds 20 --net world --lasts 1)
meridian_sim_test(silent_many silent --members 16 --silent 3 --seeds 3)

# As many are suspected wrongly as on real sockets (docs/internals/cluster-simulation.md).
meridian_sim_test(as_on_sockets peace --net 100 --loss 20 --seeds 3)
set_tests_properties(sim.as_on_sockets PROPERTIES PASS_REGULAR_EXPRESSION " 0 violated.*\n[4-7][0-9][.][0-9] refutations")

# Regions with groups of their own.
set(large --members 18 --regions 2 --net world)
foreach(scenario succession rolling blackout storm split chaos)
	meridian_sim_test(large.${scenario} ${scenario} ${large} --seeds 1)
endforeach()

# A bundle reaches all members in 10 s, and does not delay failure detection.
meridian_sim_test(rollout rollout --members 62 --regions 3 --net 60 --loss 2 --seed 1)
if(NOT MERIDIAN_SANITIZE)
	meridian_sim_test(rollout_world rollout --members 120 --net world --loss 2 --seed 1)
	set_tests_properties(sim.rollout_world PROPERTIES LABELS sim-long)
endif()

# Each seed draws a scenario, a net, its loss (0 to 30%) and a size: tests/sim/run any --seed N --trace
if(MERIDIAN_SANITIZE)
	meridian_sim_test(any any --seeds 50)
else()
	meridian_sim_test(seeds any --seeds 200)
	set_tests_properties(sim.seeds PROPERTIES LABELS "sim;seeds")
endif()

# Seeds that once found a fault keep watch. A member that began anew took the dead for alive: it
# did not know yet who had said so, or had said so itself.
meridian_sim_test(found.graves graves --seeds 20)
meridian_sim_test(found.accuser_gone any --seed 248)   # … or who had said so had gone himself since
meridian_sim_test(found.farewell any --seed 259)       # who leaves answered probes, and did not say so
meridian_sim_test(found.old_roster any --seed 358)     # a speaker came back, and his dead wards with him
# Those who had been cut off were each other's witness against the healthy.
meridian_sim_test(found.strays strays --members 32 --first 2 --seeds 3)
meridian_sim_test(found.island island --members 32 --net world --seeds 3)
meridian_sim_test(found.island_unmissed island --members 32 --net world --lasts 2 --seed 2)
meridian_sim_test(found.island_posts island --members 42 --regions 2 --net world --seed 8)

# tests/run --long (ctest -C long): more seeds, and others than those that the parameters were chosen on.
add_test(NAME sim.long.seeds CONFIGURATIONS long COMMAND meridian-sim any --seeds 2000)
add_test(NAME sim.long.any CONFIGURATIONS long COMMAND meridian-sim any --seeds 20000 --first 100000)
add_test(NAME sim.long.peace CONFIGURATIONS long
	COMMAND meridian-sim peace --members 32 --net 100 --loss 2 --hours 10000 --first 1000 --lasts 36000)
add_test(NAME sim.long.survey CONFIGURATIONS long # it found wards that were dead for the WAN group
	COMMAND meridian-sim survey --members 1002 --regions 20 --net world --seed 5000)
add_test(NAME sim.long.rollout CONFIGURATIONS long
	COMMAND meridian-sim rollout --members 1002 --regions 20 --net world --loss 2 --seed 1 --trials 4)
set_tests_properties(sim.long.seeds sim.long.any sim.long.peace sim.long.survey sim.long.rollout PROPERTIES TIMEOUT 3600 LABELS sim-long)

# Each invariant is broken on purpose, and must be seen to be.
meridian_sim_break(refutations split not_healed)
meridian_sim_break(redial split not_healed)
meridian_sim_break(confirmations silent late_detection)
meridian_sim_break(tombstones graves risen)
meridian_sim_break(replays silent late_detection)
meridian_sim_break(sizes clean out_of_bounds --weigh)
meridian_sim_break(signatures forge forgery)
meridian_sim_break(evidence kill late_detection)
meridian_sim_break(accusers accuser false_death)
meridian_sim_break(store clean went_back)
meridian_sim_break(disk disk disagreement)
meridian_sim_break(gossip clean disagreement)
meridian_sim_break(seal chaos forgery)
meridian_sim_break(riders news late_news)
meridian_sim_break(rosters clean disagreement ${large})
meridian_sim_break(deputies rolling lost_sight ${large})
meridian_sim_break(posts succession wrong_posts ${large})

# Who has to go: the shipped policy beside others, on traces.
add_executable(cache-sim cache/main.c cache/policy.c cache/trace.c)
target_link_libraries(cache-sim PRIVATE edge-lib meridian-flags m)
set_target_properties(cache-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME sim.cache COMMAND cache-sim --seeds 1 --requests 120000)
add_test(NAME sim.break.cache_touch COMMAND cache-sim --seeds 1 --requests 120000 --break touch --expect-failure)
add_executable(cache-region-sim cache/region.c cache/trace.c)
target_link_libraries(cache-region-sim PRIVATE edge-lib meridian-flags m)
set_target_properties(cache-region-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME sim.cache_region COMMAND cache-region-sim 101 1 20000 100000)
add_test(NAME sim.break.cache_copies COMMAND cache-region-sim 101 1 20000 30000 unmarked)
set_tests_properties(sim.cache sim.break.cache_touch sim.cache_region sim.break.cache_copies PROPERTIES TIMEOUT 300 LABELS sim)

# Events: purges under faults, with a cache behind each member.
add_executable(meridian-events-sim events_sim.c events_world.c)
target_link_libraries(meridian-events-sim PRIVATE cluster meridian-flags)
set_target_properties(meridian-events-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# meridian_events_sim_test(NAME SCENARIO arguments…): sim.events.NAME
function(meridian_events_sim_test name scenario)
	add_test(NAME sim.events.${name} COMMAND meridian-events-sim ${scenario} ${ARGN})
	set_tests_properties(sim.events.${name} PROPERTIES TIMEOUT 300 LABELS sim)
endfunction()

meridian_events_sim_test(quiet quiet --seeds 20)
meridian_events_sim_test(quiet_32 quiet --members 32 --seeds 2)
meridian_events_sim_test(lossy lossy --seeds 20)
meridian_events_sim_test(window window --seeds 100)
meridian_events_sim_test(chaos chaos --seeds 500)
meridian_events_sim_test(pair chaos --members 2 --seeds 100)
meridian_events_sim_test(wards.lossy lossy --members 27 --seeds 4) # once an old report overtook the last
meridian_events_sim_test(wards.window window --members 27 --seeds 4)
meridian_events_sim_test(wards.chaos chaos --members 27 --seeds 20)
add_test(NAME sim.long.events CONFIGURATIONS long
	COMMAND meridian-events-sim chaos --seeds 20000 --first 10000)
set_tests_properties(sim.long.events PROPERTIES TIMEOUT 1800 LABELS sim-long)

# Each is broken on purpose, and must be seen to be.
meridian_events_sim_test(break.continuity window --seeds 5 --break continuity --expect stale_at_last)
meridian_events_sim_test(break.repair lossy --seeds 3 --break repair --expect not_confirmed)
meridian_events_sim_test(break.position chaos --seeds 5 --break position --expect stale_confirmed)
meridian_events_sim_test(break.order window --seeds 5 --break order --expect out_of_order)
meridian_events_sim_test(break.tally quiet --members 27 --seeds 1 --break tally --expect not_confirmed)

# These are slow under the sanitizers, so `--extended` runs them on the release build.
set(label seeds)
if(MERIDIAN_SANITIZE)
	set(label long)
endif()
set_tests_properties(sim.rollout sim.pauses sim.cache sim.break.cache_touch sim.events.chaos sim.events.wards.lossy
	sim.events.wards.chaos
	PROPERTIES LABELS ${label})

add_subdirectory(steer)
add_subdirectory(health)
