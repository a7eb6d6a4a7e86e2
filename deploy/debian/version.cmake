# Run by CPack: sets the package's version. The commit's time comes first, so that apt sorts later commits higher.
include(${CMAKE_CURRENT_LIST_DIR}/../../cmake/MeridianVersion.cmake)

set(expected ${CPACK_PACKAGE_VERSION}+${MERIDIAN_COMMIT})
file(GLOB programs ${CPACK_TEMPORARY_DIRECTORY}/usr/bin/*)
foreach(program ${programs})
	execute_process(COMMAND ${program} --version
		OUTPUT_VARIABLE built OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
	string(FIND "${built}" " ${expected}" position)
	if(position EQUAL -1)
		message(FATAL_ERROR "The build has ${built}, but the source tree is ${expected}. Run deploy/build-package.")
	endif()
endforeach()

execute_process(COMMAND date --utc --date=@${MERIDIAN_COMMIT_TIME} +%Y%m%d%H%M%S
	OUTPUT_VARIABLE time OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
set(CPACK_DEBIAN_PACKAGE_VERSION ${CPACK_PACKAGE_VERSION}+${time}.${MERIDIAN_COMMIT})
