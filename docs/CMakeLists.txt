# Manual pages and documents, where a distribution expects them.
install(FILES man/meridianctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES man/meridian-edge.8 man/meridian-gtm.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(DIRECTORY ./ DESTINATION ${CMAKE_INSTALL_DOCDIR} PATTERN man EXCLUDE PATTERN CMakeLists.txt EXCLUDE)
