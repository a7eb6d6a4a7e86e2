/* SPDX-License-Identifier: Apache-2.0
 *
 * header_rules: the rules are compiled into one list, which is applied in order.
 */
#include "edge/route/header_rules.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"

enum { STATUS_ERROR = 400 }; /* and above */

enum change_kind { CHANGE_REMOVE, CHANGE_REMOVE_BEGINNING, CHANGE_SET, CHANGE_APPEND, CHANGE_ADD };

struct change {
	enum change_kind kind;
	enum http_name id;
	struct span name;
	struct var_template *value; /* owned; NULL for a removal */
};

struct fields {
	struct var_template *host; /* owned; NULL: none */
	bool on_errors;
	size_t n;
	struct change changes[];
};

static void remove_add(struct fields *fields, const char *name)
{
	struct span text = span_str(name);
	bool open = span_ends(text, SPAN_LIT("*"));

	fields->changes[fields->n++] =
		(struct change){ .kind = open ? CHANGE_REMOVE_BEGINNING : CHANGE_REMOVE,
				 .id = open ? HTTP_NAME_OTHER : http_name_lookup(text),
				 .name = span_first(text, text.len - open) };
}

struct values {
	enum change_kind kind;
	const struct field_conf *at;
	size_t n;
};

static int values_add(struct fields *fields, const struct values *values, const void **ret_place,
		      char *reterr)
{
	for (size_t i = 0; i < values->n; i++) {
		const struct field_conf *conf = &values->at[i];
		struct span name = span_str(conf->name);
		struct change change = { .kind = values->kind,
					 .id = http_name_lookup(name),
					 .name = name };
		int r = var_compile(edge_vars, span_str(conf->value), &change.value, reterr);
		if (r < 0) {
			*ret_place = &conf->value;
			return err_pass(r);
		}
		if (change.id == HTTP_NAME_HOST) {
			var_free(fields->host);
			fields->host = change.value;
		} else {
			fields->changes[fields->n++] = change;
		}
	}
	return 0;
}

int fields_new(const struct fields_conf *conf, struct fields **ret_fields, const void **ret_place,
	       char *reterr)
{
	const struct values values[] = { { CHANGE_SET, conf->set, conf->n_set },
					 { CHANGE_APPEND, conf->append, conf->n_append },
					 { CHANGE_ADD, conf->add, conf->n_add } };
	size_t n = conf->n_remove + conf->n_set + conf->n_append + conf->n_add;
	struct fields *fields;
	int r = 0;

	*ret_fields = NULL;
	if (n == 0)
		return 0;
	fields = calloc(1, sizeof(*fields) + n * sizeof(fields->changes[0]));
	if (!fields)
		return err_new(-ENOMEM);
	fields->on_errors = conf->on_errors;
	for (size_t i = 0; i < conf->n_remove; i++)
		remove_add(fields, conf->remove[i]);
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(values); i++)
		r = values_add(fields, &values[i], ret_place, reterr);
	if (r < 0) {
		fields_free(fields);
		return err_pass(r);
	}
	*ret_fields = fields;
	return 0;
}

void fields_free(struct fields *fields)
{
	if (!fields)
		return;
	for (size_t i = 0; i < fields->n; i++)
		var_free(fields->changes[i].value);
	var_free(fields->host);
	free(fields);
}

void fields_choosing(const struct fields *fields, struct buf *out)
{
	for (size_t i = 0; fields && i < fields->n; i++) {
		if (fields->changes[i].value)
			edge_vars_choosing(fields->changes[i].value, out);
	}
	if (fields && fields->host)
		edge_vars_choosing(fields->host, out);
}

const struct var_template *fields_host(const struct fields *fields)
{
	return fields ? fields->host : NULL;
}

/* Defence in depth: the parsers already reject control bytes. .at is NULL if the arena is full. */
static struct span one_line(struct span value, struct arena *arena)
{
	value = span_trim(value);
	if (http_value_is_valid(value))
		return value;
	uint8_t *copy = arena_take_bytes(arena, value.len);
	for (size_t i = 0; copy && i < value.len; i++)
		copy[i] = value.at[i] < 0x20 || value.at[i] == 0x7f ? ' ' : value.at[i];
	return span_trim(span_of(copy, copy ? value.len : 0));
}

static int value_add(struct http_head *head, const struct change *change, struct span value)
{
	return err_pass(http_head_add_found(
		head, (struct http_field){ change->name, value, (uint16_t)change->id }));
}

/* "a" becomes "a, b" in the last header of that name. */
static int list_append(struct http_head *head, const struct change *change, struct span value)
{
	struct http_field *last = NULL;

	for (uint16_t i = 0; i < head->n_fields; i++) {
		struct http_field *field = &head->fields[i];
		if (field->id == change->id &&
		    (change->id != HTTP_NAME_OTHER || span_ieq(field->name, change->name)))
			last = field;
	}
	if (!last || last->value.len == 0)
		return err_pass(value_add(head, change, value));
	const char *list =
		arena_printf(head->arena, "%.*s, %.*s", SPAN_FMT(last->value), SPAN_FMT(value));
	if (!list)
		return err_new(-ENOBUFS);
	last->value = span_str(list);
	return 0;
}

static int change_do(const struct change *change, struct facts *facts, struct http_head *head)
{
	struct span value = SPAN_NONE;

	if (change->value) {
		value = var_expand(change->value, facts, head->arena);
		if (value.len)
			value = one_line(value, head->arena);
		if (!value.at)
			return err_new(-ENOBUFS);
	}
	switch (change->kind) {
	case CHANGE_REMOVE_BEGINNING:
		http_head_remove_like(head, change->name, true);
		return 0;
	case CHANGE_REMOVE:
		http_head_remove_like(head, change->name, false);
		return 0;
	case CHANGE_SET:
		http_head_remove_like(head, change->name, false);
		break;
	case CHANGE_APPEND:
		return value.len ? err_pass(list_append(head, change, value)) : 0;
	case CHANGE_ADD:
		break;
	}
	return value.len ? err_pass(value_add(head, change, value)) : 0;
}

int fields_apply(const struct fields *fields, struct facts *facts, struct http_head *head)
{
	if (!fields || (head->status >= STATUS_ERROR && !fields->on_errors))
		return 0;
	for (size_t i = 0; i < fields->n; i++) {
		int r = change_do(&fields->changes[i], facts, head);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}
