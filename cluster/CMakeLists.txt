# cluster: who is there and how are they.
meridian_library(cluster dashboard/dashboard.c dashboard/files.c dashboard/overview.c)
target_link_libraries(cluster PUBLIC core proto m PkgConfig::ZLIB)
add_subdirectory(dashboard)
