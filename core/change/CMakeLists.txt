target_sources(core PRIVATE
	diff.c
	quiet.c
	reload.c
	reload_pages.c
	renew.c
)
