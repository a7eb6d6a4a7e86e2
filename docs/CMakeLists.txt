# Manual pages and documents, where a distribution expects them.
install(FILES man/meridianctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES man/meridian-edge.8 man/meridian-gtm.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(DIRECTORY ./ DESTINATION ${CMAKE_INSTALL_DOCDIR} PATTERN man EXCLUDE PATTERN CMakeLists.txt EXCLUDE)

# The changelog is installed beside the manual, so its links lose their directory.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ../CHANGELOG.md)
file(READ ../CHANGELOG.md changelog)
string(REPLACE "](docs/" "](" changelog "${changelog}")
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/CHANGELOG.md "${changelog}")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
