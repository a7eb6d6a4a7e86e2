# What the package has and `cmake --install` has not. Above all /etc, where only dpkg knows how to spare edits.
set(tree ${CPACK_TEMPORARY_DIRECTORY})
set(deploy ${CMAKE_CURRENT_LIST_DIR}/..)

file(COPY ${deploy}/examples/edge.yaml ${deploy}/examples/gtm.yaml ${deploy}/examples/example.com.zone
	DESTINATION ${tree}/etc/meridian)
configure_file(${deploy}/debian/logrotate ${tree}/etc/logrotate.d/meridian COPYONLY)
file(COPY ${deploy}/debian/copyright DESTINATION ${tree}/usr/share/doc/meridian)
file(COPY ${deploy}/container/gather-root DESTINATION ${tree}/usr/libexec/meridian)

execute_process(COMMAND gzip -9nr ${tree}/usr/share/man COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND chmod -R u=rwX,go=rX ${tree} COMMAND_ERROR_IS_FATAL ANY) # whatever the builder's umask
