target_sources(gtm-lib PRIVATE
	board.c
	board_json.c
	board_page.c
	plan_page.c
	suppose.c
)
