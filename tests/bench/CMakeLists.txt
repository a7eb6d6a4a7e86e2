# tests/bench: micro benchmarks. Built when asked for, run by hand; no verdict.
function(meridian_micro_bench name)
	add_executable(${name} EXCLUDE_FROM_ALL ${name}.c)
	target_link_libraries(${name} PRIVATE ${ARGN} meridian-flags)
	set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
endfunction()

meridian_micro_bench(micro_h1_parse edge-lib)
meridian_micro_bench(micro_disk edge-lib)
meridian_micro_bench(micro_prefixes core)
meridian_micro_bench(micro_latency edge-lib)
meridian_micro_bench(micro_route edge-lib)
meridian_micro_bench(micro_guard edge-lib)
meridian_micro_bench(micro_answer test-dns-stage gtm-lib)
meridian_micro_bench(micro_steer test-bridge gtm-lib)

meridian_pytest(bench.paired ${CMAKE_CURRENT_SOURCE_DIR}/test_paired.py unit)
