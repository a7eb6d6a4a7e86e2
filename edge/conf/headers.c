/* SPDX-License-Identifier: Apache-2.0
 *
 * headers: keys, validation and warnings for `request_headers` and `response_headers`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"
#include "edge/log/redact.h"
#include "edge/log/variables.h"

/* clang-format off */
static const struct conf_key header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct header_conf, value), .is_template = true, .help = "Header value, with variables. A header whose value is empty is not sent." },
	CONF_END
};
static const struct conf_section header_section = {
	.name = "request_headers.set", .struct_size = sizeof(struct header_conf), .keys = header_keys, .key_offset = offsetof(struct header_conf, name),
	.help = "A map from header names to values.",
};

#define HEADER_RULE_KEYS                                                                                                                                        \
	CONF_LIST_OF(struct header_rules_conf, remove, n_remove, CONF_TYPE_STRING, CONF_OPTIONAL, "Headers to remove; this step runs first. A name may have one `*`, as in `X-Debug-*`."),         \
	CONF_MAP(struct header_rules_conf, set,    n_set,    &header_section, "Headers to set, replacing existing values, such as `{X-Region: $region}`. This step runs after `remove`."),             \
	CONF_MAP(struct header_rules_conf, append, n_append, &header_section, "Values to append to a header's comma-separated list: `a` becomes `a, b`. This step runs after `set`."),            \
	CONF_MAP(struct header_rules_conf, add,    n_add,    &header_section, "Headers to add as separate lines, beside existing ones of the same name. This step runs last.")

static const struct conf_key request_headers_keys[] = {
	HEADER_RULE_KEYS,
	CONF_END
};
const struct conf_section request_headers_section = {
	.name = "request_headers", .struct_size = sizeof(struct header_rules_conf), .keys = request_headers_keys, .next_offset = offsetof(struct header_rules_conf, next),
	.help = "Changes to request headers before they reach the cache and the origin (nginx `proxy_set_header`). The service's changes apply first, then the route's. `Host` can be set. To make changes in several steps, give a list; its items apply in order.",
};

static const struct conf_choice header_sources[] = { { "any", HEADER_SOURCE_ANY }, { "origin", HEADER_SOURCE_ORIGIN }, { "edge", HEADER_SOURCE_EDGE }, { NULL, 0 } };
static const struct conf_key response_headers_keys[] = {
	HEADER_RULE_KEYS,
	CONF_BOOL(struct header_rules_conf, on_errors, "true", "Also changes responses with status 400 or above, from origins or from the edge."),
	CONF_CHOICE(struct header_rules_conf, source, header_sources, "any", "Limits the section to responses of origins, including cache hits (`origin`), or to the edge's own files, direct responses, redirects and errors (`edge`)."),
	CONF_END
};
const struct conf_section response_headers_section = {
	.name = "response_headers", .struct_size = sizeof(struct header_rules_conf), .keys = response_headers_keys, .next_offset = offsetof(struct header_rules_conf, next),
	.help = "Changes to the headers of every response, including cache hits, redirects and errors (nginx `add_header`). The service's changes apply first, then the route's. Cached copies are not changed. To make changes in several steps, give a list; its items apply in order.",
};
/* clang-format on */

/* Framing and hop-by-hop headers are not in the header list that rules see. */
void header_name_check(struct conf *conf, const char *const *name)
{
	struct span text = span_str(*name);
	enum http_name id = http_name_lookup(text);

	if (!*name || !(*name)[0])
		return;
	if (!http_token_is_valid(text))
		conf_error(conf, name, "\"%s\" is not a valid header name", *name);
	else if (id != HTTP_NAME_UPGRADE && (id == HTTP_NAME_CONTENT_LENGTH || id == HTTP_NAME_TE ||
					     http2_header_is_hop_by_hop(id, text, SPAN_NONE)))
		conf_error(conf, name,
			   "\"%s\" is a hop-by-hop or framing header, which the edge handles "
			   "itself: remove it",
			   *name);
}

/* These headers also depend on the form of the message, so a changed value would be false. */
static bool is_managed_header(enum http_name id)
{
	return id == HTTP_NAME_UPGRADE || id == HTTP_NAME_TRAILER || id == HTTP_NAME_EXPECT;
}

static void changed_header_check(struct conf *conf, const char *const *name)
{
	if (!*name)
		return;
	if (is_managed_header(http_name_lookup(span_str(*name))))
		conf_error(conf, name,
			   "the edge manages the header \"%s\", so it cannot be changed: remove it",
			   *name);
	else
		header_name_check(conf, name);
}

/* A template error quotes the template, which could reveal part of a password that has a "$". */
static void header_template_check(struct conf *conf, const struct header_conf *header)
{
	const struct redact redact = redact_of(&(struct redact_conf){ 0 });
	struct var_template *template = NULL;
	char reterr[HEADER_RULES_TEXT];

	if (!header->name || !redact_is_secret(&redact, span_str(header->name)))
		template_check(conf, &header->value);
	else if (header->value &&
		 var_compile(edge_vars, span_str(header->value), &template, reterr) < 0)
		conf_error(conf, &header->value, "%s",
			   unknown_variable_explain(header->value, NULL, false, reterr)
				   ? reterr
				   : "a \"$\" in this value does not start a variable: write "
				     "\"$$\" for a dollar sign");
	if (template)
		variables_warn(conf, template, &header->value);
	var_free(template);
}

static void header_values_check(struct conf *conf, const struct header_conf *values, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const char *const *value = &values[i].value;
		changed_header_check(conf, &values[i].name);
		if (*value && !http_value_is_valid(span_trim(span_str(*value))))
			conf_error(
				conf, value,
				"expected a header value on one line, without control characters");
		header_template_check(conf, &values[i]);
	}
}

/* Host can be set, but not appended to, added or removed. */
static void host_header_reject(struct conf *conf, const struct header_conf *values, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (http_name_lookup(span_str(values[i].name)) == HTTP_NAME_HOST)
			conf_error(conf, &values[i].name,
				   "\"Host\" can be changed only with \"request_headers.set\"");
	}
}

static void header_section_check(struct conf *conf, const struct header_rules_conf *headers,
				 enum headers_side side)
{
	for (size_t i = 0; i < headers->n_remove; i++) {
		const char *const *name = &headers->remove[i];
		changed_header_check(conf, name);
		if (*name && http_name_lookup(span_str(*name)) == HTTP_NAME_HOST)
			conf_error(conf, name,
				   "\"Host\" can be changed only with \"request_headers.set\"");
	}
	header_values_check(conf, headers->set, headers->n_set);
	header_values_check(conf, headers->append, headers->n_append);
	header_values_check(conf, headers->add, headers->n_add);
	host_header_reject(conf, headers->append, headers->n_append);
	host_header_reject(conf, headers->add, headers->n_add);
	if (side == HEADERS_OF_RESPONSE)
		host_header_reject(conf, headers->set, headers->n_set);
}

void headers_check(struct conf *conf, const struct header_rules_conf *headers,
		   enum headers_side side)
{
	for (; headers; headers = headers->next)
		header_section_check(conf, headers, side);
}

void wildcards_check(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strchr(names[i], '*') != strrchr(names[i], '*'))
			conf_refuse(conf, &names[i], "only the first is a wildcard",
				    "\"%.80s\" has more than one \"*\": list the names", names[i]);
	}
}

static void host_header_check(struct conf *conf, const struct header_conf *header)
{
	uint16_t port;

	if (http_name_lookup(span_str(header->name)) != HTTP_NAME_HOST || !header->value ||
	    !header->value[0] || strchr(header->value, '$'))
		return;
	if (!authority_is_valid(span_str(header->value), &port))
		conf_refuse(conf, &header->value, "requests get 400",
			    "this is not a valid Host, so requests get 400: write a host with an "
			    "optional port");
}

static void header_section_warn(struct conf *conf, const struct header_rules_conf *headers)
{
	wildcards_check(conf, headers->remove, headers->n_remove);
	for (size_t i = 0; i < headers->n_set; i++) {
		const struct header_conf *header = &headers->set[i];

		host_header_check(conf, header);
		for (size_t k = 0; k < i; k++) {
			if (span_ieq(span_str(header->name), span_str(headers->set[k].name)))
				conf_refuse(
					conf, &header->name, "the last value is sent",
					"\"%.60s\" replaces \"%.60s\", because header names are "
					"case-insensitive: use `add` for a second value",
					header->name, headers->set[k].name);
		}
	}
}

void headers_warn(struct conf *conf, const struct header_rules_conf *headers)
{
	for (; headers; headers = headers->next)
		header_section_warn(conf, headers);
}

void headers_source_warn(struct conf *conf, const struct header_rules_conf *headers)
{
	for (; headers; headers = headers->next) {
		if (headers->source == HEADER_SOURCE_ORIGIN)
			conf_warn(conf, &headers->source,
				  "`source: origin` matches no response without `proxy`: remove "
				  "`source`, or the section");
	}
}
