# Run by CPack: adds the files that the package has and `cmake --install` does not.
set(tree ${CPACK_TEMPORARY_DIRECTORY})
set(deploy ${CMAKE_CURRENT_LIST_DIR}/..)

# postinst copies these to /etc. They are not conffiles, because dpkg stops an upgrade to ask about an edited conffile.
set(defaults ${tree}/usr/share/meridian/etc)
file(MAKE_DIRECTORY ${tree}/etc/meridian ${tree}/etc/logrotate.d)
file(COPY ${deploy}/examples/edge.yaml ${deploy}/examples/gtm.yaml ${deploy}/examples/example.com.zone
	DESTINATION ${defaults}/meridian)
configure_file(${deploy}/debian/logrotate ${defaults}/logrotate.d/meridian COPYONLY)

file(COPY ${deploy}/debian/copyright DESTINATION ${tree}/usr/share/doc/meridian)
file(COPY ${deploy}/container/gather-root ${deploy}/debian/check-upgrade DESTINATION ${tree}/usr/libexec/meridian)

execute_process(COMMAND gzip -9nr ${tree}/usr/share/man COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND chmod -R u=rwX,go=rX ${tree} COMMAND_ERROR_IS_FATAL ANY) # whatever the builder's umask
