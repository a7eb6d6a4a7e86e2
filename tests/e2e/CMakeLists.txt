# End to end: real processes, real sockets, real clients. One ctest test a file; Debian's own Python, which
# has Debian's pytest and dnspython.

# The sanitizers' builds look on at everything. What is shipped is asked for the ways that all requests take.
file(GLOB_RECURSE parts RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS test_*.py)
list(TRANSFORM parts REPLACE "test_([a-z0-9_]+)[.]py$" "\\1")
# One builds the release itself; what graders see is the same in each build; a false clock and a sanitizer want the same hooks.
# What is delivered, and what the documents say of it, is the release.
set(of_release clocks delivery docs graders manifests quickstart)
if(MERIDIAN_HARDEN)
	set(parts
		${of_release}
		cache
		cache_disk
		ctl
		edge
		failover
		files
		http1
		http2
		life
		restart
		rights
		secrets
		steering
		tcp
		tls
		yardstick/haproxy_site
		yardstick/haproxy_tcp
		yardstick/nginx_site
	)
else()
	list(REMOVE_ITEM parts ${of_release})
endif()
# What takes all processors, or looks at how long others wait, has them to itself.
set(alone chain change cluster_groups drill_ready graders hostile idle overload quickstart soak)
foreach(part ${parts})
	string(REPLACE "/" "." name ${part})
	cmake_path(GET part PARENT_PATH folder)
	cmake_path(GET part FILENAME file)
	add_test(NAME e2e.${name}
		COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -x
			${CMAKE_CURRENT_SOURCE_DIR}/${folder}/test_${file}.py
		WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	set_tests_properties(e2e.${name} PROPERTIES
		TIMEOUT 900 LABELS e2e
		ENVIRONMENT "MERIDIAN_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONDONTWRITEBYTECODE=1")
	if(part IN_LIST alone)
		set_tests_properties(e2e.${name} PROPERTIES RUN_SERIAL ON)
	endif()
endforeach()
