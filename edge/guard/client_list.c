/* SPDX-License-Identifier: Apache-2.0
 *
 * client_list: accepts CRLF, byte order marks and blanks, as in published block lists. One invalid
 * line fails the whole file, because the clients that it was meant for are unknown.
 */
#include "edge/guard/client_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "edge/guard/lines.h"

enum { MAX_SHOWN = 40 };

struct client_list {
	struct kept_text kept;
	struct prefix_set *set; /* owned */
};

struct reading {
	struct prefix *prefixes; /* owned */
	size_t n, room;
	unsigned line, n_bad, first_bad;
	struct span bad; /* the first invalid line */
};

static int reading_add(struct reading *reading, const struct prefix *prefix)
{
	if (reading->n == reading->room) {
		size_t room = reading->room ? reading->room * 2 : 256;
		struct prefix *prefixes = reallocarray(reading->prefixes, room, sizeof(*prefixes));
		if (!prefixes)
			return err_new(-ENOMEM);
		reading->prefixes = prefixes;
		reading->room = room;
	}
	reading->prefixes[reading->n++] = *prefix;
	return 0;
}

static int line_read(struct reading *reading, struct span line)
{
	struct prefix prefix;

	reading->line++;
	line = span_first(line, MIN(span_find(line, '#'), span_find(line, ';')));
	line = span_trim(span_skip_bom(line));
	if (line.len == 0)
		return 0;
	if (prefix_parse(line, &prefix))
		return err_pass(reading_add(reading, &prefix));
	if (reading->n_bad++ == 0) {
		reading->first_bad = reading->line;
		reading->bad = line;
	}
	return 0;
}

static void bad_say(const struct reading *reading, char *reterr)
{
	size_t n = MIN(reading->bad.len, (size_t)MAX_SHOWN);
	char shown[MAX_SHOWN + 1], more[32] = "";

	for (size_t i = 0; i < n; i++) {
		uint8_t byte = reading->bad.at[i];
		shown[i] = (char)(byte >= 0x20 && byte < 0x7f ? byte : '?');
	}
	shown[n] = '\0';
	if (reading->n_bad > 1)
		snprintf(more, sizeof(more), " (and %u more)", reading->n_bad - 1);
	snprintf(reterr, KEPT_ERROR_BYTES, "line %u: \"%s\" is not an IP address or CIDR prefix%s",
		 reading->first_bad, shown, more);
}

static void list_free(struct snapshot *snapshot)
{
	struct client_list *list = CONTAINER_OF(snapshot, struct client_list, kept.snapshot);

	prefix_set_free(list->set);
	free(list);
}

static int list_new(const struct reading *reading, struct kept_text **ret_made)
{
	struct client_list *list = calloc(1, sizeof(*list));

	if (!list)
		return err_new(-ENOMEM);
	snapshot_init(&list->kept.snapshot, list_free);
	int r = prefix_set_new(reading->prefixes, reading->n, &list->set);
	if (r < 0) {
		snapshot_unref(&list->kept.snapshot);
		return err_pass(r);
	}
	*ret_made = &list->kept;
	return 0;
}

int client_list_read(struct span text, int arg, struct kept_text **ret_made, char *reterr)
{
	struct reading reading = { 0 };
	struct span line;
	int r = 0;

	(void)arg;
	if (lines_are_utf16(text)) {
		snprintf(reterr, KEPT_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	while (r == 0 && lines_cut(&text, &line))
		r = line_read(&reading, line);
	if (r == 0 && reading.n_bad) {
		bad_say(&reading, reterr);
		r = err_new(-EINVAL);
	}
	if (r == 0)
		r = list_new(&reading, ret_made);
	free(reading.prefixes);
	return err_pass(r);
}

bool client_list_has(struct kept_text *list, const struct addr *client)
{
	return prefix_set_has(CONTAINER_OF(list, struct client_list, kept)->set, client);
}
