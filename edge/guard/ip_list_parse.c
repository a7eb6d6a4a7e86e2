/* SPDX-License-Identifier: Apache-2.0
 *
 * ip_list_parse: accepts CRLF, byte order marks and blanks, as in published block lists. One
 * invalid line fails the whole file, because the clients that it was meant for are unknown.
 */
#include "edge/guard/ip_list_parse.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "edge/guard/lines.h"

enum { MAX_SHOWN = 40 };

struct client_list {
	struct cred_data data;
	struct prefix_set *set; /* owned */
};

struct list_parser {
	struct prefix *prefixes; /* owned */
	size_t n, capacity;
	unsigned line, n_bad, first_bad;
	struct span bad; /* the first invalid line */
};

static int client_list_append(struct list_parser *parser, const struct prefix *prefix)
{
	if (parser->n == parser->capacity) {
		size_t capacity = parser->capacity ? parser->capacity * 2 : 256;
		struct prefix *prefixes =
			reallocarray(parser->prefixes, capacity, sizeof(*prefixes));
		if (!prefixes)
			return err_new(-ENOMEM);
		parser->prefixes = prefixes;
		parser->capacity = capacity;
	}
	parser->prefixes[parser->n++] = *prefix;
	return 0;
}

static int client_list_parse_line(struct list_parser *parser, struct span line)
{
	size_t comment_at = MIN(span_find(line, '#'), span_find(line, ';'));
	struct prefix prefix;

	parser->line++;
	line = span_trim(span_skip_bom(span_first(line, comment_at)));
	if (line.len == 0)
		return 0;
	if (prefix_parse(line, &prefix))
		return err_pass(client_list_append(parser, &prefix));
	if (parser->n_bad++ == 0) {
		parser->first_bad = parser->line;
		parser->bad = line;
	}
	return 0;
}

static void client_list_format_error(const struct list_parser *parser, char *reterr)
{
	size_t n = MIN(parser->bad.len, (size_t)MAX_SHOWN);
	char shown[MAX_SHOWN + 1], more[32] = "";

	for (size_t i = 0; i < n; i++) {
		uint8_t byte = parser->bad.at[i];
		shown[i] = (char)(byte >= 0x20 && byte < 0x7f ? byte : '?');
	}
	shown[n] = '\0';
	if (parser->n_bad > 1)
		snprintf(more, sizeof(more), " (and %u more)", parser->n_bad - 1);
	snprintf(reterr, CRED_ERROR_BYTES, "line %u: \"%s\" is not an IP address or CIDR prefix%s",
		 parser->first_bad, shown, more);
}

static void client_list_free(struct snapshot *snapshot)
{
	struct client_list *list = CONTAINER_OF(snapshot, struct client_list, data.snapshot);

	prefix_set_free(list->set);
	free(list);
}

static int client_list_new(const struct list_parser *parser, struct cred_data **ret_data)
{
	struct client_list *list = calloc(1, sizeof(*list));

	if (!list)
		return err_new(-ENOMEM);
	snapshot_init(&list->data.snapshot, client_list_free);
	int r = prefix_set_new(parser->prefixes, parser->n, &list->set);
	if (r < 0) {
		snapshot_unref(&list->data.snapshot);
		return err_pass(r);
	}
	*ret_data = &list->data;
	return 0;
}

int client_list_read(struct span text, int arg, struct cred_data **ret_data, char *reterr)
{
	struct list_parser parser = { 0 };
	struct span line;
	int r = 0;

	(void)arg;
	if (lines_are_utf16(text)) {
		snprintf(reterr, CRED_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	while (r == 0 && lines_cut(&text, &line))
		r = client_list_parse_line(&parser, line);
	if (r == 0 && parser.n_bad) {
		client_list_format_error(&parser, reterr);
		r = err_new(-EINVAL);
	}
	if (r == 0)
		r = client_list_new(&parser, ret_data);
	free(parser.prefixes);
	return err_pass(r);
}

bool client_list_has(struct cred_data *list, const struct addr *client)
{
	return prefix_set_has(CONTAINER_OF(list, struct client_list, data)->set, client);
}
