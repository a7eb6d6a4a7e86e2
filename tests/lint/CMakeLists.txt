# What the tree as a whole must hold; each prints file:line of what does not.
function(meridian_lint name)
	add_test(NAME lint.${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
	set_tests_properties(lint.${name} PROPERTIES TIMEOUT 300 LABELS lint)
endfunction()

set(lint ${CMAKE_CURRENT_SOURCE_DIR})
meridian_lint(format bash ${lint}/format)
meridian_lint(layers /usr/bin/python3 ${lint}/layers.py)
meridian_lint(banned /usr/bin/python3 ${lint}/banned.py)
meridian_lint(docs /usr/bin/python3 ${lint}/docs.py)
meridian_lint(files /usr/bin/python3 ${lint}/files.py)
meridian_lint(untested /usr/bin/python3 ${lint}/untested.py)
meridian_lint(metrics /usr/bin/python3 ${lint}/metrics.py)
meridian_lint(man bash ${lint}/man $<TARGET_FILE:meridianctl>)
if(TARGET meridian-edge AND TARGET meridian-gtm)
	meridian_lint(reference bash ${lint}/reference $<TARGET_FILE:meridian-edge> $<TARGET_FILE:meridian-gtm> $<TARGET_FILE:meridianctl>)
endif()

add_test(NAME tidy.all COMMAND bash ${lint}/tidy ${CMAKE_BINARY_DIR} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy.all PROPERTIES TIMEOUT 3600 LABELS tidy) # tests/run gives it only the time that others leave
