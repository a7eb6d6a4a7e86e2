/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_control_parse: each directive is a token with an optional argument, which is a token or a
 * quoted string (RFC 9111 5.2). A comma inside quotes is not a separator.
 */
#include "edge/cache/cache_control_parse.h"

#include "core/base/obj.h"
#include "edge/http/http_char.h"
#include "edge/http/structured_fields.h"

static const struct span flag_names[] = {
#define X(ID, name) { (const uint8_t *)(name), sizeof(name) - 1 },
	CACHE_FLAGS(X)
#undef X
};
static const struct span time_names[] = {
#define X(ID, name) { (const uint8_t *)(name), sizeof(name) - 1 },
	CACHE_TIMES(X)
#undef X
};

struct directive {
	struct span name, argument; /* the argument is unquoted */
	bool has_argument, quoted;
};

void cache_control_init(struct cache_control *control)
{
	*control = (struct cache_control){ .flags = 0 };
	for (size_t i = 0; i < CACHE_N_TIMES; i++)
		control->times_s[i] = CACHE_UNSET;
}

int64_t cache_delta_seconds(struct span text)
{
	int64_t value = 0;

	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] < '0' || text.at[i] > '9')
			return 0;
		value = MIN(value * 10 + (text.at[i] - '0'), CACHE_FOREVER_S);
	}
	return value;
}

/* Of duplicates the stricter applies: the larger min-fresh, and otherwise the smaller time. */
static void apply_time_directive(struct cache_control *control, enum cache_time what,
				 int64_t value_s)
{
	int64_t *time_s = &control->times_s[what];

	if (*time_s == CACHE_UNSET)
		*time_s = value_s;
	else
		*time_s = what == CACHE_MIN_FRESH ? MAX(*time_s, value_s) : MIN(*time_s, value_s);
}

/* A second list is rare. It sets the unqualified directive, which covers both lists. */
static void apply_name_list(struct cache_control *control, enum cache_flag what, struct span *list,
			    struct span names)
{
	if (list->len)
		control->flags |= 1u << what;
	*list = names;
}

static bool apply_flag_directive(struct cache_control *control, const struct directive *directive)
{
	/* The list is searched for each header. A longer one applies to the whole response, which
	 * RFC 9111 5.2.2.4 and 5.2.2.7 allow. */
	enum { MAX_NAMES_BYTES = 2048 };
	bool has_names = directive->quoted && directive->argument.len &&
			 directive->argument.len <= MAX_NAMES_BYTES;

	for (size_t i = 0; i < CACHE_N_FLAGS; i++) {
		if (!span_ieq(directive->name, flag_names[i]))
			continue;
		if (i == CACHE_NO_CACHE && has_names)
			apply_name_list(control, CACHE_NO_CACHE, &control->no_cache_names,
					directive->argument);
		else if (i == CACHE_PRIVATE && has_names)
			apply_name_list(control, CACHE_PRIVATE, &control->private_names,
					directive->argument);
		else
			control->flags |= 1u << i;
		return true;
	}
	return false;
}

/* A missing comma, as in `private max-age=60` or `no-cache;no-store`, must not share a response. */
static void apply_run_on_directives(struct cache_control *control, struct span text)
{
	static const enum cache_flag restrictions[] = { CACHE_NO_STORE, CACHE_NO_CACHE,
							CACHE_PRIVATE };

	while (text.len) {
		struct span word = span_first(text, http_token_len(text, 0));

		for (size_t i = 0; i < ARRAY_LEN(restrictions); i++) {
			if (span_ieq(word, flag_names[restrictions[i]]))
				control->flags |= 1u << restrictions[i];
		}
		text = span_from(text, word.len + 1);
	}
}

static void apply_directive(struct cache_control *control, const struct directive *directive)
{
	const struct span argument = directive->argument;

	control->any = true;
	if (!directive->quoted)
		apply_run_on_directives(control, span_from(argument, http_token_len(argument, 0)));
	if (apply_flag_directive(control, directive))
		return;
	for (size_t i = 0; i < CACHE_N_TIMES; i++) {
		if (!span_ieq(directive->name, time_names[i]))
			continue;
		bool any = i == CACHE_MAX_STALE && !directive->has_argument;
		apply_time_directive(control, (enum cache_time)i,
				     any ? CACHE_FOREVER_S : cache_delta_seconds(argument));
		return;
	}
	apply_run_on_directives(control, directive->name);
}

static struct span next_directive(struct span *rest)
{
	bool quoted = false;
	size_t i = 0;

	for (; i < rest->len && (quoted || rest->at[i] != ','); i++) {
		if (quoted && rest->at[i] == '\\')
			i++;
		else if (rest->at[i] == '"')
			quoted = !quoted;
	}
	i = MIN(i, rest->len);
	struct span element = span_first(*rest, i);
	*rest = span_from(*rest, i + 1);
	return span_trim(element);
}

static struct directive parse_cache_directive(struct span element)
{
	size_t equals = span_find(element, '=');
	struct directive directive = { .name = span_trim(span_first(element, equals)),
				       .argument = span_trim(span_from(element, equals + 1)),
				       .has_argument = equals < element.len };
	struct span *argument = &directive.argument;

	if (argument->len >= 2 && argument->at[0] == '"' &&
	    argument->at[argument->len - 1] == '"') {
		*argument = span_first(span_from(*argument, 1), argument->len - 2);
		directive.quoted = true;
	}
	return directive;
}

void cache_control_read(struct cache_control *control, struct span value)
{
	while (value.len) {
		struct directive directive = parse_cache_directive(next_directive(&value));
		if (directive.name.len)
			apply_directive(control, &directive);
	}
}

void cache_control_of(const struct http_head *head, struct cache_control *ret_control)
{
	cache_control_init(ret_control);
	for (uint16_t i = 0; i < head->n_headers; i++) {
		if (head->headers[i].id == HTTP_NAME_CACHE_CONTROL)
			cache_control_read(ret_control, head->headers[i].value);
	}
}

/* RFC 9213 2.2: a time must be an integer and a flag must be true; other types count as absent. The
 * last duplicate wins (RFC 8941 3.2). */
static void apply_targeted_member(struct cache_control *control, const struct sf_member *member)
{
	control->any = true;
	for (size_t i = 0; i < CACHE_N_FLAGS; i++) {
		if (!span_eq(member->key, flag_names[i]))
			continue;
		control->flags &= ~(1u << i);
		/* With a list of header names these two apply to the whole response. */
		bool qualified =
			(i == CACHE_PRIVATE || i == CACHE_NO_CACHE) && member->type != SF_BOOLEAN;
		if (qualified || (member->type == SF_BOOLEAN && member->boolean))
			control->flags |= 1u << i;
		return;
	}
	for (size_t i = 0; i < CACHE_N_TIMES; i++) {
		if (!span_eq(member->key, time_names[i]))
			continue;
		control->times_s[i] = member->type == SF_INTEGER && member->integer >= 0
					      ? MIN(member->integer, CACHE_FOREVER_S)
					      : CACHE_UNSET;
		return;
	}
}

bool cache_control_read_targeted(struct cache_control *control, struct span value)
{
	struct cache_control read = *control;
	struct sf_member member;
	enum sf_outcome r;

	while ((r = sf_dictionary_next(&value, &member)) == SF_MEMBER)
		apply_targeted_member(&read, &member);
	if (r == SF_MALFORMED)
		return false;
	*control = read;
	return true;
}
