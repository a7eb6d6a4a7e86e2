/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_connection_header: the options of the Connection header, in requests and responses.
 */
#include "edge/http/header_validation.h"
#include "edge/http/http_char.h"
#include "edge/http1/h1_parse.h"

static void apply_connection_option(struct span option, struct http_head *head,
				    struct h1_special *special)
{
	if (span_ieq(option, SPAN_LIT("close")))
		special->close = true;
	else if (span_ieq(option, SPAN_LIT("keep-alive")))
		special->keep_alive = true;
	else if (span_ieq(option, SPAN_LIT("upgrade")))
		special->names_upgrade = true;
	else if (!http_header_is_end_to_end(http_name_lookup(option), option))
		http_head_remove_other(head, option);
}

/* Removes the hop-by-hop headers that Connection names (RFC 9110 7.6.1). The options are bounded,
 * because each costs a pass over the headers. */
int h1_connection_apply(struct http_head *head, struct h1_special *special)
{
	unsigned n_options = 0;

	for (unsigned i = 0; i < special->n_connections; i++) {
		struct span rest = special->connections[i], part;
		while (span_cut(&rest, ',', &part)) {
			struct span option = span_trim(part);
			if (option.len == 0)
				continue;
			if (!http_is_token(option))
				return H1_MALFORMED;
			if (n_options++ == H1_MAX_CONNECTION_OPTIONS)
				return H1_HEAD_LARGE;
			apply_connection_option(option, head, special);
		}
	}
	return H1_PARSED;
}
