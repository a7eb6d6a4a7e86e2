# End-to-end tests: real processes, sockets and clients. Each file is one ctest test with one label, which selects
# its tier in tests/run. A file that is in none of these lists runs under the sanitizers in `tests/run --extended`.

# `tests/run`: at least one file for each main capability. They may use only the packages of the part `test`.
set(main
	acme admin alter balance cache cache_disk cache_purge cache_sharing client_isolation cluster_purge compress
	config config_input connection_auth ctl discover discover_recycled dns_https_record dns_reload dns_transfer dns_update dns_xdp dnssec edge failover
	faults files first_proxy formats grpc guard guard_access guard_ask guard_basic guard_jwt guard_limit harness header_limits
	headers health hosts http1 http2 http3_lifecycle http3_protocol http3_transport importer/command importer/differential importer/grpc_mtls
	importer/haproxy importer/haproxy_findings importer/nginx importer/nginx_generated importer/nginx_proxying importer/nginx_sites
	isolation life logs operator_key overview rescue retry rollout routing steering tcp tls tracing waf websocket)
# `tests/run --long`: soaks and packaging.
set(long chain delivery dns_soak drill_defaults kube_apiserver platforms scale soak)
# libfaketime conflicts with the sanitizers, and large imports are too slow under them. The others build, package or
# grade the release programs.
set(release_only clocks delivery graders http3_ngtcp2 importer/large manifests package quickstart)
# The paths that every request takes also run on the release build.
set(release_too cache cache_disk ctl edge files http1 http2 life rights secrets steering tcp tls)
# These download packages. All others run in a network namespace that has only loopback.
set(needs_network delivery kube_apiserver node platforms quickstart)
# These keep a CPU busy, so each takes the place of three files.
set(cpu_heavy capacity change docs drill_ready graders idle)
# Started first, because they take longest.
set(slow acme acme_cluster acme_protocol change docs drill_ready drill_run error_steering failover faults graders idle quickstart
	rollout rollout_failures)

file(GLOB_RECURSE parts RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS test_*.py)
list(TRANSFORM parts REPLACE "test_([a-z0-9_]+)[.]py$" "\\1")
foreach(part ${main} ${long} ${release_only} ${release_too} ${needs_network} ${cpu_heavy} ${slow})
	if(NOT part IN_LIST parts)
		message(FATAL_ERROR "tests/e2e/CMakeLists.txt lists ${part}, but there is no such test file")
	endif()
endforeach()
if(MERIDIAN_HARDEN)
	set(parts ${release_only} ${release_too})
else()
	list(REMOVE_ITEM parts ${release_only})
endif()

foreach(part ${parts})
	if(part IN_LIST long)
		set(label e2e-long)
	elseif(MERIDIAN_HARDEN)
		set(label e2e-release)
	elseif(part IN_LIST main)
		set(label e2e-main)
	elseif(part MATCHES "^compat/")
		set(label e2e-compat)
	else()
		set(label e2e-extended)
	endif()
	set(wrapper ${CMAKE_CURRENT_SOURCE_DIR}/run_isolated)
	if(part IN_LIST needs_network)
		set(wrapper)
	endif()
	string(REPLACE "/" "." name e2e.${part})
	string(REGEX REPLACE "([^/]+)$" "test_\\1.py" file ${part})
	meridian_pytest(${name} ${CMAKE_CURRENT_SOURCE_DIR}/${file} ${label} ${wrapper})
	if(part IN_LIST cpu_heavy)
		set_tests_properties(${name} PROPERTIES PROCESSORS 3)
	endif()
	if(part STREQUAL docs) # runs the commands of every page, one after the other
		set_tests_properties(${name} PROPERTIES TIMEOUT 1800)
	endif()
	if(part STREQUAL platforms)
		set_tests_properties(${name} PROPERTIES TIMEOUT 7200 RUN_SERIAL ON)
	endif()
	if(part IN_LIST slow)
		set_tests_properties(${name} PROPERTIES COST 1000)
	endif()
endforeach()
