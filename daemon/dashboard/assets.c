/* SPDX-License-Identifier: Apache-2.0
 *
 * assets: see the header. CMakeLists.txt makes the symbols.
 */
#include "daemon/dashboard/assets.h"

#include "core/base/error.h"

extern const struct span page_index_html, page_style_css, page_main_js, page_dom_js, page_map_js,
	page_origins_js, page_panels_js, page_stream_js, page_words_js, page_land_svg,
	page_icon_svg;

/* Read-only, but a handler's argument cannot be const. CMakeLists.txt generates the symbols. */
static struct page_file {
	const char *path, *content_type;
	const struct span *bytes;
} files[] = {
	{ "/dashboard", "text/html", &page_index_html },
	{ "/dashboard/style.css", "text/css", &page_style_css },
	{ "/dashboard/main.js", "text/javascript", &page_main_js },
	{ "/dashboard/dom.js", "text/javascript", &page_dom_js },
	{ "/dashboard/map.js", "text/javascript", &page_map_js },
	{ "/dashboard/origins.js", "text/javascript", &page_origins_js },
	{ "/dashboard/panels.js", "text/javascript", &page_panels_js },
	{ "/dashboard/stream.js", "text/javascript", &page_stream_js },
	{ "/dashboard/words.js", "text/javascript", &page_words_js },
	{ "/dashboard/land.svg", "image/svg+xml", &page_land_svg },
	{ "/dashboard/icon.svg", "image/svg+xml", &page_icon_svg },
};

static void serve_file(struct admin_request *request, void *arg)
{
	const struct page_file *file = arg;

	request->content_type = file->content_type;
	buf_add(request->out, *file->bytes);
}

int dashboard_files_open(struct admin *admin)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++)
		r = admin_page(admin, files[i].path, ADMIN_GET, serve_file, &files[i],
			       i == 0 ? "the status page, for a browser" : "");
	return err_pass(r);
}
