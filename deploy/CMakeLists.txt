# The demo's origin: it answers with its region and its name.
add_executable(meridian-origin demo/meridian_origin.c demo/mock_database.c)
target_link_libraries(meridian-origin PRIVATE edge-lib)

install(FILES geo/country.mmdb DESTINATION ${CMAKE_INSTALL_DATADIR}/meridian)
install(DIRECTORY drills monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/meridian)
install(DIRECTORY examples DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY systemd/ DESTINATION lib/systemd/system FILES_MATCHING PATTERN meridian-*)
install(FILES systemd/meridian.conf DESTINATION lib/sysusers.d)

include(debian/package.cmake)
