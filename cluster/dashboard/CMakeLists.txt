# dashboard: the cluster at a glance, from any member.
add_library(dashboard STATIC dashboard.c files.c overview.c)
target_link_libraries(dashboard PUBLIC cluster)
foreach(file index.html style.css main.js dom.js map.js origins.js panels.js stream.js words.js land.svg icon.svg)
	string(MAKE_C_IDENTIFIER page_${file} symbol)
	meridian_embed(dashboard ${symbol} page/${file})
endforeach()
