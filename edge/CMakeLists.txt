# edge: the regional proxy. edge-lib is all of it but main().
if(MERIDIAN_WAF AND MODSECURITY_FOUND)
	meridian_library(edge-lib guard/waf_engine_none.c)
else()
	meridian_library(edge-lib guard/waf_engine.c guard/waf_dlopen.c guard/waf_rule_files.c)
endif()
target_link_libraries(edge-lib PUBLIC daemon PkgConfig::NGHTTP2 PkgConfig::ZLIB PkgConfig::ISAL PkgConfig::BROTLI PkgConfig::ZSTD PkgConfig::PCRE2 PkgConfig::CRYPT)

add_executable(meridian-edge main.c)
target_link_libraries(meridian-edge PRIVATE edge-lib)
install(TARGETS meridian-edge DESTINATION ${CMAKE_INSTALL_BINDIR})
