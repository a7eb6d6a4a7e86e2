/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_proxy_flags: any flags are refused with a message, or give a file in which their values are
 * only text. Each line of the input is a flag: a digit that selects it, then its value.
 */
#include "core/base/obj.h"
#include "edge/conf/edge_conf.h"
#include "edge/conf/proxy_flags.h"
#include "edge/conf/site_url.h"

enum { MAX_ARGS = 16, MAX_TEXT_BYTES = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The file may spell an origin differently, as HOST:PORT. */
static void check_same_origin(const char *printed, const char *given)
{
	char a[SITE_ADDRESS_BYTES], b[SITE_ADDRESS_BYTES];
	struct site_url url;

	MUST(!site_url_parse_origin(printed, &url, a));
	MUST(!site_url_parse_origin(given, &url, b));
	MUST(strcmp(a, b) == 0);
}

static void check_generated(struct span yaml, const struct cli_argument *args, size_t n)
{
	struct conf *conf;
	size_t n_origins = 0;
	void *root;

	MUST(conf_read_text(yaml, "/flags", &edge_section, &conf, &root) == 0);
	const struct edge_conf *edge = root;

	for (size_t i = 0; i < n && conf_n_errors(conf) == 0; i++) {
		MUST(edge->n_services == 1);
		const struct route_conf *last =
			&edge->services->routes[edge->services->n_routes - 1];

		if (args[i].flag == PROXY_FLAG_TO)
			check_same_origin(last->proxy.origins[n_origins++], args[i].value);
		if (args[i].flag == PROXY_FLAG_USER)
			MUST(strcmp(edge->process.user, args[i].value) == 0);
		if (args[i].flag == PROXY_FLAG_CONTACT)
			MUST(strcmp(edge->acme.contact, args[i].value) == 0);
	}
	conf_free(conf);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(free_drop) char *text = strndup(size ? (const char *)data : "", size);
	CLEANUP(buf_fini) struct buf yaml, error;
	struct cli_argument args[MAX_ARGS];
	char *rest = text, *line;
	size_t n = 0;

	buf_init(&yaml, MAX_TEXT_BYTES);
	buf_init(&error, MAX_TEXT_BYTES);
	while (n < MAX_ARGS && (line = strsep(&rest, "\n")) && line[0]) {
		int flag = (uint8_t)(line[0] - '0') % N_PROXY_FLAGS;

		args[n++] =
			(struct cli_argument){ flag, proxy_flag_table[flag].value_name ? line + 1
										       : NULL };
	}
	if (proxy_flags_generate(args, n, &yaml, &error))
		check_generated(buf_span(&yaml), args, n);
	else
		MUST(error.len > 0);
	return 0;
}
