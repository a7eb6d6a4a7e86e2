# Run by CPack: refuses an edge with ngtcp2 0.x, and declares a statically linked ngtcp2.
set(tree ${CPACK_TEMPORARY_DIRECTORY})

# The program may be older than the configuration, so both are checked. Version 1.0 is libngtcp2.so.16.
execute_process(COMMAND readelf --dynamic ${tree}/usr/bin/meridian-edge OUTPUT_VARIABLE needed COMMAND_ERROR_IS_FATAL ANY)
if(needed MATCHES "libngtcp2[.]so[.]([0-9]|1[0-5])[^0-9]"
   OR (CPACK_MERIDIAN_HTTP3 AND "${CPACK_MERIDIAN_NGTCP2_VERSION}" VERSION_LESS 1))
	message(FATAL_ERROR "meridian-edge is not linked with ngtcp2 1.x, and an HTTP/3 client can abort earlier versions. "
		"Run deploy/build-package.")
endif()

if(CPACK_MERIDIAN_NGTCP2_STATIC_DIR)
	# CPack has no variable for this field.
	string(APPEND CPACK_DEBIAN_PACKAGE_SUGGESTS "\nBuilt-Using: ngtcp2 (= ${CPACK_MERIDIAN_NGTCP2_VERSION})")
	# In the same file, because minimal systems and the container images keep no other documentation.
	execute_process(COMMAND sed -e "s/^$/./" -e "s/^/ /" ${CPACK_MERIDIAN_NGTCP2_STATIC_DIR}/copyright
		OUTPUT_VARIABLE notice COMMAND_ERROR_IS_FATAL ANY)
	file(APPEND ${tree}/usr/share/doc/meridian/copyright "
Files: build/*/ngtcp2/*
Copyright: ngtcp2 contributors
License: MIT
 meridian-edge contains the ngtcp2 library. Debian's copyright file for it follows.
 .
${notice}")
endif()
