/* SPDX-License-Identifier: Apache-2.0
 *
 * status_problems: the daemon has written the texts, and sorted them.
 */
#include "ctl/cmd/status_problems.h"

#include "ctl/cmd/status_worst.h"
#include "ctl/lib/text_table.h"
#include "daemon/problems/problem_list.h"

enum { MAX_OF_A_KIND = 10 };

json_t *status_problems_get(const json_t *overview)
{
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	if (json_is_array(json_object_get(overview, "problems")))
		return json_incref(json_object_get(overview, "problems"));
	problem_add(&list, PROBLEM_WARNING, "incomplete",
		    "The problems and the state of the regions are unknown: the request for them "
		    "failed");
	return problem_list_to_json(&list);
}

void status_problems_print_verdict(struct buf *out, const json_t *problems)
{
	size_t n = json_array_size(problems);

	if (!problems)
		out->failed = true;
	else if (n == 0)
		buf_add_str(out, "OK: no problems found\n");
	else
		buf_printf(out, "ATTENTION: %zu problem%s\n", n, n == 1 ? "" : "s");
}

void status_problems_print(struct buf *out, const json_t *problems, bool lists_all)
{
	CLEANUP(json_drop) json_t *counts = json_object();
	const json_t *count;
	const char *kind;

	JSON_EACH (problem, problems) {
		kind = string_at(problem, "kind");
		if (!lists_all)
			json_object_set_new(counts, kind,
					    json_integer(number_at(counts, kind) + 1));
		if (number_at(counts, kind) > MAX_OF_A_KIND)
			continue;
		text_add_after(out, "! ", string_at(problem, "text"));
		buf_add_str(out,
			    has_text(problem, "severity", "critical") ? " [critical]\n" : "\n");
		status_worst_print(out, problem);
	}
	json_object_foreach (counts, kind, count) {
		if (json_integer_value(count) <= MAX_OF_A_KIND)
			continue;
		buf_printf(out, "! ... and %lld more", number_at(counts, kind) - MAX_OF_A_KIND);
		text_add_after(out, " of the kind ", kind);
		buf_add_str(out, ": status --all lists them\n");
	}
}
