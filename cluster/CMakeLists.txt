# cluster: who is there and how are they.
meridian_library(cluster)
target_link_libraries(cluster PUBLIC core proto m PkgConfig::ZLIB)
