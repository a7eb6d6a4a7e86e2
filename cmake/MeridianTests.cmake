# How tests are declared. A unit test mirrors its source: edge/route/route_lookup.c has
# tests/unit/edge/route/test_route_lookup.c and is named unit.edge.route.route_lookup.

add_custom_target(unit-tests)
add_custom_target(threaded-tests)

# meridian_skipped_test(NAME LABEL PACKAGE): reports a test that cannot be built without the package.
function(meridian_skipped_test name label package)
	add_test(NAME ${name} COMMAND sh -c "echo 'skipped: ${package} is not installed' && exit 77")
	set_tests_properties(${name} PROPERTIES LABELS ${label} SKIP_RETURN_CODE 77)
endfunction()

# meridian_unit_test(edge/route/test_route_lookup.c edge-lib [more libraries…] [THREADS] [SLOW])
# THREADS: the test starts threads, so it also runs under ThreadSanitizer.
# SLOW: it computes for many seconds and has no deadline, so it runs with the simulations in `tests/run --extended`.
function(meridian_unit_test source)
	cmake_parse_arguments(arg "THREADS;SLOW" "" "" ${ARGN})
	if(NOT CMOCKA_FOUND OR MERIDIAN_FUZZ)
		return()
	endif()
	string(REGEX REPLACE "^(.*)/test_(.*)[.]c$" "unit/\\1/\\2" name ${source})
	string(REPLACE "/" "." name ${name})
	add_executable(${name} ${source})
	target_link_libraries(${name} PRIVATE ${arg_UNPARSED_ARGUMENTS} PkgConfig::CMOCKA meridian-flags)
	set_target_properties(${name} PROPERTIES
		MERIDIAN_TEST ON # gcc is not told that cmocka's assert_non_null() does not return
		RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests
		INTERPROCEDURAL_OPTIMIZATION OFF)
	# -O0 compiles in 60% of the time, but gcc then cannot tell that a buffer is only being pointed at.
	target_compile_options(${name} PRIVATE $<$<CONFIG:Debug>:-O0> $<$<C_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
	# In its own network namespace, so that no other test takes a port that it expects to be free.
	add_test(NAME ${name}
		COMMAND ${CMAKE_SOURCE_DIR}/tests/timed ${CMAKE_SOURCE_DIR}/tests/e2e/run_isolated $<TARGET_FILE:${name}>
		WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	if(arg_SLOW)
		set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS sim)
	else()
		set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS unit)
		add_dependencies(unit-tests ${name})
	endif()
	if(arg_THREADS)
		add_dependencies(threaded-tests ${name})
		set_property(TEST ${name} APPEND PROPERTY LABELS threads)
	else()
		target_link_libraries(${name} PRIVATE test-no-threads)
	endif()
endfunction()

# meridian_pytest(NAME FILE LABEL [command that runs pytest…]): one ctest test for a file of pytest cases, which
# tests/report.py counts. It uses Debian's Python, which has Debian's pytest and dnspython.
function(meridian_pytest name file label)
	add_test(NAME ${name}
		COMMAND ${CMAKE_SOURCE_DIR}/tests/timed ${ARGN} ${CMAKE_SOURCE_DIR}/tests/run-pytest -q -p no:cacheprovider --maxfail=3
			--junitxml=${CMAKE_SOURCE_DIR}/build/results/cases/${name}.xml ${file}
		WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS ${label} SKIP_RETURN_CODE 77)
	set_property(TEST ${name} PROPERTY ENVIRONMENT
		MERIDIAN_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
		PYTHONDONTWRITEBYTECODE= # if set, each file would compile pytest and the standard library again
		PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
		PYTHONPYCACHEPREFIX=${CMAKE_SOURCE_DIR}/build/pycache)
endfunction()

# meridian_fuzz_target(NAME library…): tests/fuzz/fuzz_NAME.c with corpus tests/fuzz/corpus/NAME/.
# With clang it is a libFuzzer program. With any other build it replays its corpus, so that every
# sanitizer sees every input that was once interesting.
function(meridian_fuzz_target name)
	set(target fuzz_${name})
	set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
	if(MERIDIAN_FUZZ)
		add_executable(${target} fuzz_${name}.c)
		target_link_options(${target} PRIVATE -fsanitize=fuzzer)
		add_test(NAME fuzz.run.${name}
			COMMAND ${CMAKE_SOURCE_DIR}/tests/fuzz/run_short $<TARGET_FILE:${target}> ${corpus})
		set_tests_properties(fuzz.run.${name} PROPERTIES LABELS fuzz
			WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	else()
		add_executable(${target} fuzz_${name}.c replay.c)
		add_test(NAME fuzz.replay.${name} COMMAND ${target} ${corpus})
		set_tests_properties(fuzz.replay.${name} PROPERTIES TIMEOUT 120 LABELS fuzz
			WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	endif()
	target_link_libraries(${target} PRIVATE ${ARGN} meridian-flags)
	set_target_properties(${target} PROPERTIES
		RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests
		INTERPROCEDURAL_OPTIMIZATION OFF)
endfunction()
