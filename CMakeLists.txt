# Meridian: a global multi-region proxy cluster with DNS-based traffic steering.
cmake_minimum_required(VERSION 3.25)
project(meridian VERSION 0.5.0 LANGUAGES C)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

include(GNUInstallDirs)
include(MeridianCompile) # language, warnings, sanitizers: what every target of ours gets
include(MeridianDepends) # pkg-config modules, found once
include(MeridianEmbed)   # meridian_embed()
include(MeridianTests)   # meridian_unit_test(), meridian_fuzz_target()
include(MeridianVersion) # meridian_version(), MERIDIAN_COMMIT

enable_testing()

# From the lowest layer up; tests/lint/layers.txt has the order of the directories inside them.
add_subdirectory(core)
add_subdirectory(proto)
add_subdirectory(cluster)
add_subdirectory(daemon)
add_subdirectory(gtm)
add_subdirectory(edge)
add_subdirectory(ctl)
add_subdirectory(deploy)
add_subdirectory(docs)
add_subdirectory(tests)
