# core: what all three programs stand on. It knows no HTTP, no DNS and no gossip.
meridian_library(core)
meridian_version(core)
# Hashing and GeoIP indexing would take much of the tests' time in a debug build.
set_source_files_properties(base/hash.c base/prefix_tree.c geo/mmdb_parse.c PROPERTIES COMPILE_OPTIONS -O2)
target_link_libraries(core PUBLIC
	meridian-flags Threads::Threads
	PkgConfig::LIBEVENT PkgConfig::OPENSSL PkgConfig::CARES PkgConfig::CURL
	PkgConfig::YAML PkgConfig::JANSSON PkgConfig::BSD PkgConfig::MAXMINDDB PkgConfig::XXHASH
	PkgConfig::SECCOMP)
if(MERIDIAN_SANITIZE)
	set_source_files_properties(base/crypto.c PROPERTIES COMPILE_DEFINITIONS MERIDIAN_SANITIZED)
endif()
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
	set_source_files_properties(base/hash_avx2.c PROPERTIES COMPILE_OPTIONS "-O2;-mavx2")
endif()
