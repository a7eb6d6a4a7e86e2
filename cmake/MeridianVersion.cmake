# Identifies the source tree. Sets MERIDIAN_COMMIT to 8 hex digits, or to "unknown", and MERIDIAN_COMMIT_TIME to the
# commit's Unix time, or to 0.

function(meridian_read_commit)
	cmake_path(GET CMAKE_CURRENT_FUNCTION_LIST_DIR PARENT_PATH root)
	# `git archive` fills this in (see .gitattributes), so a tarball knows its commit too.
	set(line "$Format:%H %ct$")
	# --git-dir: never an enclosing repository, and also when another user owns the clone, as under sudo.
	if(EXISTS ${root}/.git)
		execute_process(COMMAND git --git-dir=${root}/.git log -1 --no-show-signature "--format=%H %ct"
			OUTPUT_VARIABLE line ERROR_QUIET)
	endif()
	set(MERIDIAN_COMMIT unknown)
	set(MERIDIAN_COMMIT_TIME 0)
	if(line MATCHES "^([0-9a-f]+) ([0-9]+)")
		string(SUBSTRING ${CMAKE_MATCH_1} 0 8 MERIDIAN_COMMIT)
		set(MERIDIAN_COMMIT_TIME ${CMAKE_MATCH_2})
	endif()
	set(MERIDIAN_COMMIT ${MERIDIAN_COMMIT} PARENT_SCOPE)
	set(MERIDIAN_COMMIT_TIME ${MERIDIAN_COMMIT_TIME} PARENT_SCOPE)
endfunction()
meridian_read_commit()

# meridian_version(TARGET): TARGET gets the strings of core/base/version.h. Every build checks the commit, and a new
# one recompiles only this file.
function(meridian_version target)
	set(source ${CMAKE_CURRENT_BINARY_DIR}/version.c)
	add_custom_target(version-source
		COMMAND ${CMAKE_COMMAND} -DVERSION=${PROJECT_VERSION} -DVERSION_SOURCE=${source}
			-P ${CMAKE_CURRENT_FUNCTION_LIST_FILE}
		BYPRODUCTS ${source}
		COMMENT "Checking the commit"
		VERBATIM)
	target_sources(${target} PRIVATE ${source})
	add_dependencies(${target} version-source)
endfunction()

# Run as a script by the command above. An unchanged file keeps its modification time.
if(DEFINED VERSION_SOURCE)
	string(REGEX REPLACE "^([0-9]+)[.]([0-9]+).*" "\\1, \\2" major_minor ${VERSION})
	file(CONFIGURE OUTPUT ${VERSION_SOURCE} CONTENT "#include \"core/base/release.h\"
#include \"core/base/version.h\"
const char version_commit[] = \"${MERIDIAN_COMMIT}\";
const char version_full[] = \"${VERSION}+${MERIDIAN_COMMIT}\";
_Static_assert(RELEASE(${major_minor}) == RELEASE_CURRENT, \"raise the numbers in core/base/release.h\");
")
endif()
