/* SPDX-License-Identifier: Apache-2.0
 *
 * import_alt_svc: see import_alt_svc.h.
 */
#include "ctl/import/import_alt_svc.h"

#include "ctl/import/config_tree.h"
#include "ctl/import/import_report.h"
#include "ctl/import/import_value.h"
#include "ctl/lib/command.h"

enum { DEFAULT_MAX_AGE_S = 86400 /* RFC 7838 */, LONGEST_MAX_AGE_S = 30 * 86400 };

static const char MAX_AGE_KEY[] = "http3.alt_svc_max_age", NO_ALT_SVC[] = "0s";

void import_http3_enable(struct import *import, const struct directive *at, json_t *listener)
{
	if (!listener) {
		import_report(import, at, FINDING_ERROR,
			      "the edge serves HTTP/3 only beside TLS over TCP; add an `ssl` "
			      "listener with the same address and port to this server or frontend");
		return;
	}
	tree_set_text(listener, "http3", "true");
	if (!tree_get(import->config, MAX_AGE_KEY))
		tree_set_text(import->config, MAX_AGE_KEY, NO_ALT_SVC);
}

/* Whether an entry of Alt-Svc, such as h3=":443", names the port of an HTTP/3 listener. */
static bool is_own_alternative(struct import *import, struct span entry)
{
	JSON_EACH (listener, tree_get(import->config, "listeners")) {
		const char *port = strrchr(tree_text(listener, "address"), ':');
		if (import_step(import, 1) && port && tree_get(listener, "http3") &&
		    (span_eq(entry, SPAN_LIT("h3=\":$server_port\"")) ||
		     span_eq(entry, span_str(import_printf(import, "h3=\"%s\"", port)))))
			return true;
	}
	return false;
}

bool import_http3_replaces_header(struct import *import, const struct directive *at,
				  const char *name, const char *value)
{
	struct span rest = span_str(value), part;
	uint64_t max_age_s = DEFAULT_MAX_AGE_S;

	if (strcasecmp(name, "Alt-Svc") != 0 || !span_cut(&rest, ';', &part) ||
	    !is_own_alternative(import, span_trim(part)))
		return false;
	while (span_cut(&rest, ';', &part)) {
		part = span_trim(part);
		if (part.len &&
		    (!span_starts(part, SPAN_LIT("ma=")) ||
		     !span_to_u64(span_from(part, strlen("ma=")), LONGEST_MAX_AGE_S, &max_age_s) ||
		     !max_age_s))
			return false;
	}
	const char *max_age = import_value_duration(import, max_age_s * 1000),
		   *earlier = tree_text(import->config, MAX_AGE_KEY);
	if (strcmp(earlier, NO_ALT_SVC) == 0)
		tree_set_text(import->config, MAX_AGE_KEY, max_age);
	else if (strcmp(earlier, max_age) != 0)
		import_report(import, at, FINDING_WARNING,
			      "the edge has one `%s`, so an earlier value, %s, applies here too",
			      MAX_AGE_KEY, earlier);
	return true;
}
