/* SPDX-License-Identifier: Apache-2.0
 *
 * header_rules: the rules are compiled into one list, which is applied in order.
 */
#include "edge/filter/header_rules.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"

enum { STATUS_ERROR = 400 }; /* and above */

enum header_op {
	HEADER_OP_REMOVE,
	HEADER_OP_REMOVE_WILDCARD,
	HEADER_OP_SET,
	HEADER_OP_APPEND,
	HEADER_OP_ADD
};

struct header_rule {
	enum header_op kind;
	enum http_name id;
	struct span name;
	struct var_template *value;              /* owned; NULL for a removal */
	const struct header_rules_conf *section; /* borrowed */
};

struct header_rules {
	struct var_template *host; /* owned; NULL: none */
	size_t n;
	struct header_rule list[];
};

static void compile_remove_rule(struct header_rules *rules, const char *name)
{
	struct span text = span_str(name);
	bool open = span_find(text, '*') < text.len;

	rules->list[rules->n++] =
		(struct header_rule){ .kind = open ? HEADER_OP_REMOVE_WILDCARD : HEADER_OP_REMOVE,
				      .id = open ? HTTP_NAME_OTHER : http_name_lookup(text),
				      .name = text };
}

struct header_values {
	enum header_op kind;
	const struct header_conf *at;
	size_t n;
};

static int compile_value_rules(struct header_rules *rules, const struct header_values *values,
			       const void **ret_place, char *reterr)
{
	for (size_t i = 0; i < values->n; i++) {
		const struct header_conf *conf = &values->at[i];
		struct span name = span_str(conf->name);
		struct header_rule rule = { .kind = values->kind,
					    .id = http_name_lookup(name),
					    .name = name };
		int r = var_compile(edge_vars, span_str(conf->value), &rule.value, reterr);
		if (r < 0) {
			*ret_place = &conf->value;
			return err_pass(r);
		}
		if (rule.id == HTTP_NAME_HOST) {
			var_free(rules->host);
			rules->host = rule.value;
		} else {
			rules->list[rules->n++] = rule;
		}
	}
	return 0;
}

static int compile_header_section(struct header_rules *rules, const struct header_rules_conf *conf,
				  const void **ret_place, char *reterr)
{
	const struct header_values values[] = { { HEADER_OP_SET, conf->set, conf->n_set },
						{ HEADER_OP_APPEND, conf->append, conf->n_append },
						{ HEADER_OP_ADD, conf->add, conf->n_add } };
	size_t first = rules->n;
	int r = 0;

	for (size_t i = 0; i < conf->n_remove; i++)
		compile_remove_rule(rules, conf->remove[i]);
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(values); i++)
		r = compile_value_rules(rules, &values[i], ret_place, reterr);
	for (size_t i = first; i < rules->n; i++)
		rules->list[i].section = conf;
	return err_pass(r);
}

size_t header_rules_count(const struct header_rules_conf *conf)
{
	size_t n = 0;

	for (; conf; conf = conf->next)
		n += conf->n_remove + conf->n_set + conf->n_append + conf->n_add;
	return n;
}

int header_rules_new(const struct header_rules_conf *conf, struct header_rules **ret_rules,
		     const void **ret_place, char *reterr)
{
	size_t n = header_rules_count(conf);
	struct header_rules *rules;
	int r = 0;

	*ret_rules = NULL;
	if (n == 0)
		return 0;
	rules = calloc(1, sizeof(*rules) + n * sizeof(rules->list[0]));
	if (!rules)
		return err_new(-ENOMEM);
	for (; r == 0 && conf; conf = conf->next)
		r = compile_header_section(rules, conf, ret_place, reterr);
	if (r < 0) {
		header_rules_free(rules);
		return err_pass(r);
	}
	*ret_rules = rules;
	return 0;
}

void header_rules_free(struct header_rules *rules)
{
	if (!rules)
		return;
	for (size_t i = 0; i < rules->n; i++)
		var_free(rules->list[i].value);
	var_free(rules->host);
	free(rules);
}

void header_rules_key_vars(const struct header_rules *rules, struct buf *out)
{
	for (size_t i = 0; rules && i < rules->n; i++) {
		if (rules->list[i].value)
			edge_vars_vary_key(rules->list[i].value, out);
	}
	if (rules && rules->host)
		edge_vars_vary_key(rules->host, out);
}

const struct var_template *header_rules_host(const struct header_rules *rules)
{
	return rules ? rules->host : NULL;
}

int header_rules_expand_host(const struct header_rules *rules, struct request_info *info,
			     struct arena *arena, struct span *authority)
{
	struct http_host parsed;

	if (!header_rules_host(rules))
		return HTTP_HOST_OK;
	struct span text = var_expand(rules->host, info, arena);
	if (!text.at)
		return err_new(-ENOBUFS);
	if (text.len == 0)
		return HTTP_HOST_OK;
	int r = http_host_parse(text, arena, &parsed);
	if (r == HTTP_HOST_OK)
		*authority = parsed.authority;
	return err_pass(r);
}

/* Defence in depth: the parsers already reject control bytes. .at is NULL if the arena is full. */
static struct span sanitize_header_value(struct span value, struct arena *arena)
{
	value = span_trim(value);
	if (http_value_is_valid(value))
		return value;
	uint8_t *copy = arena_take_bytes(arena, value.len);
	for (size_t i = 0; copy && i < value.len; i++)
		copy[i] = value.at[i] < 0x20 || value.at[i] == 0x7f ? ' ' : value.at[i];
	return span_trim(span_of(copy, copy ? value.len : 0));
}

static int add_rule_header(struct http_head *head, const struct header_rule *rule,
			   struct span value)
{
	return err_pass(http_head_append(
		head, (struct http_header){ rule->name, value, (uint16_t)rule->id }));
}

/* "a" becomes "a, b" in the last header of that name. */
static int append_rule_header(struct http_head *head, const struct header_rule *rule,
			      struct span value)
{
	struct http_header *last = NULL;

	for (uint16_t i = 0; i < head->n_headers; i++) {
		struct http_header *header = &head->headers[i];
		if (header->id == rule->id &&
		    (rule->id != HTTP_NAME_OTHER || span_ieq(header->name, rule->name)))
			last = header;
	}
	if (!last || last->value.len == 0)
		return err_pass(add_rule_header(head, rule, value));
	const char *list =
		arena_printf(head->arena, "%.*s, %.*s", SPAN_FMT(last->value), SPAN_FMT(value));
	if (!list)
		return err_new(-ENOBUFS);
	last->value = span_str(list);
	return 0;
}

static int apply_header_rule(const struct header_rule *rule, struct request_info *info,
			     struct http_head *head)
{
	struct span value = SPAN_NONE;

	if (rule->value) {
		value = var_expand(rule->value, info, head->arena);
		if (value.len)
			value = sanitize_header_value(value, head->arena);
		if (!value.at)
			return err_new(-ENOBUFS);
	}
	switch (rule->kind) {
	case HEADER_OP_REMOVE_WILDCARD:
		http_head_remove_like(head, rule->name, true);
		return 0;
	case HEADER_OP_REMOVE:
		http_head_remove_like(head, rule->name, false);
		return 0;
	case HEADER_OP_SET:
		http_head_remove_like(head, rule->name, false);
		break;
	case HEADER_OP_APPEND:
		return value.len ? err_pass(append_rule_header(head, rule, value)) : 0;
	case HEADER_OP_ADD:
		break;
	}
	return value.len ? err_pass(add_rule_header(head, rule, value)) : 0;
}

static bool header_section_applies(const struct header_rules_conf *section,
				   const struct request_info *info, const struct http_head *head)
{
	return (head->status < STATUS_ERROR || section->on_errors) &&
	       (section->source == HEADER_SOURCE_ANY ||
		(section->source == HEADER_SOURCE_ORIGIN) == info->is_from_origin);
}

int header_rules_apply(const struct header_rules *rules, struct request_info *info,
		       struct http_head *head)
{
	for (size_t i = 0; rules && i < rules->n; i++) {
		if (!header_section_applies(rules->list[i].section, info, head))
			continue;
		int r = apply_header_rule(&rules->list[i], info, head);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}
