# gtm: the authoritative DNS server. gtm-lib is all of it but main().
meridian_library(gtm-lib)
target_link_libraries(gtm-lib PUBLIC daemon PkgConfig::FSTRM PkgConfig::LDNS PkgConfig::XDP m)

add_executable(meridian-gtm main.c)
target_link_libraries(meridian-gtm PRIVATE gtm-lib)
install(TARGETS meridian-gtm DESTINATION ${CMAKE_INSTALL_BINDIR})
