# core: what all three programs stand on. It knows no HTTP, no DNS and no gossip.
meridian_library(core)
meridian_version(core)
target_link_libraries(core PUBLIC
	meridian-flags Threads::Threads
	PkgConfig::LIBEVENT PkgConfig::OPENSSL PkgConfig::CARES PkgConfig::CURL
	PkgConfig::YAML PkgConfig::JANSSON PkgConfig::BSD PkgConfig::MAXMINDDB PkgConfig::XXHASH
	PkgConfig::SECCOMP)
