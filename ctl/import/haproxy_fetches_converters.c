/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_fetches_converters: a sample becomes text with the edge's variables. Those always
 * describe the client's request, so what earlier rules have changed is substituted from
 * flow->values.
 */
#include <ctype.h>

#include "ctl/import/haproxy.h"

enum { MAX_CALL_ARGS = 3 };

/* A fetch or converter with its arguments. A missing argument is "". */
struct sample_call {
	const char *name, *args[MAX_CALL_ARGS];
	size_t n_args;
};

static const char *flow_value(const struct hap_flow *flow, const char *key, const char *initial)
{
	const char *text = json_string_value(json_object_get(flow->values, key));

	return text ? import_copy(flow->hap->import, span_str(text)) : initial;
}

const char *hap_path(const struct hap_flow *flow)
{
	return flow_value(flow, "path", "$path");
}

const char *hap_target(const struct hap_flow *flow)
{
	const char *path = hap_path(flow), *query = flow_value(flow, "query", NULL);

	if (!query)
		return hap_is(path, "$path")
			       ? "$target"
			       : import_value_join(flow->hap->import, path, "$is_args$query");
	return import_printf(flow->hap->import, "%s%s%s", path, query[0] ? "?" : "", query);
}

/* The name as part of a variable's name. */
static const char *variable_suffix(struct import *import, const char *name)
{
	char *suffix = import_alloc(import, strlen(name) + 1);

	for (size_t i = 0; suffix && name[i]; i++)
		suffix[i] = (char)(isalnum((uint8_t)name[i]) ? tolower((uint8_t)name[i]) : '_');
	return suffix ? suffix : "";
}

const char *hap_header_key(const struct hap_flow *flow, const char *name)
{
	return import_printf(flow->hap->import, "%sheader %s", flow->is_response ? "response " : "",
			     variable_suffix(flow->hap->import, name));
}

/* Returns the rest after the argument, or NULL if it has no end. */
static const char *read_call_argument(struct import *import, const char *at, const char **ret_text)
{
	char *text = import_alloc(import, strlen(at) + 1), quote = '\0';

	*ret_text = text ? text : "";
	for (; text && *at && (quote || !strchr(",)", *at)); at++) {
		if (*at == quote)
			quote = '\0';
		else if (!quote && strchr("\"'", *at))
			quote = *at;
		else if (*at == '\\' && quote != '\'' && at[1] && strchr("\\ \"'", at[1]))
			*text++ = *++at;
		else
			*text++ = *at;
	}
	return text && *at ? at : NULL;
}

/* Returns the rest after the call, or NULL. */
static const char *read_sample_call(struct import *import, const char *at,
				    struct sample_call *ret_call)
{
	size_t len = strcspn(at, "(,]");

	*ret_call =
		(struct sample_call){ import_copy(import, span_of(at, len)), { "", "", "" }, 0 };
	at += len;
	if (*at != '(')
		return at;
	while (at && *at != ')' && ret_call->n_args < MAX_CALL_ARGS)
		at = read_call_argument(import, at + 1, &ret_call->args[ret_call->n_args++]);
	return at && *at == ')' ? at + 1 : NULL;
}

/* ---- fetches ---- */

static bool fetch_stored(struct hap_flow *flow, const char *key, const char *name,
			 struct hap_sample *sample)
{
	*sample = (struct hap_sample){ .text = flow_value(flow, key, "") };
	sample->ignores_case = sample->text[0] == HAP_LOWERED[0];
	sample->text += sample->ignores_case;
	return !json_is_null(json_object_get(flow->values, key)) ||
	       hap_error(flow, name,
			 "an earlier rule changes it in a way that the edge cannot follow; read "
			 "it before that rule");
}

/* By `del-header -m beg`. */
static bool header_is_removed(const struct hap_flow *flow, const char *key)
{
	JSON_EACH (prefix, json_object_get(flow->values, "removed")) {
		if (hap_after(key, json_string_value(prefix)))
			return true;
	}
	return false;
}

static bool fetch_header(struct hap_flow *flow, const struct sample_call *call,
			 struct hap_sample *sample)
{
	struct import *import = flow->hap->import;
	const char *name = call->args[0], *key = hap_header_key(flow, name);

	if (call->n_args != 1)
		return hap_error(flow, call->name,
				 "expected only a header's name; remove the rest");
	if (json_object_get(flow->values, key) || header_is_removed(flow, key))
		return fetch_stored(flow, key, name, sample);
	sample->text = import_printf(import, "$%sheader_%s", flow->is_response ? "response_" : "",
				     variable_suffix(import, name));
	if (hap_after(sample->text, "$header_x_forwarded_"))
		import_report(import, flow->at, FINDING_WARNING,
			      "origins receive a client's %.60s only if `forwarded.trusted` lists "
			      "that client",
			      name);
	if (hap_is(sample->text, "$header_host")) {
		sample->text = "$authority";
	} else if (hap_is(sample->text, "$header_expect")) {
		sample->subject = HAP_TEXT; /* `match.headers` does not find it */
	} else {
		sample->subject = HAP_HEADER;
		sample->name = name;
		sample->is_list = !strstr(call->name, "fhdr") && strcasecmp(name, "Upgrade") != 0;
	}
	return true;
}

static bool fetch_pair(struct hap_flow *flow, const struct sample_call *call,
		       struct hap_sample *sample)
{
	bool is_query = hap_is(sample->text, "$query_");

	if (call->n_args != 1 || !call->args[0][0] ||
	    json_object_get(flow->values, is_query ? "query" : hap_header_key(flow, "cookie")))
		return hap_error(flow, call->name,
				 "expected one name, and no earlier rule that changes the value");
	sample->subject = is_query ? HAP_QUERY : HAP_COOKIE;
	sample->name = call->args[0];
	bool is_plain =
		strcasecmp(variable_suffix(flow->hap->import, sample->name), sample->name) == 0;
	sample->text = import_printf(flow->hap->import, is_plain ? "$%s%s" : "${%s%s}",
				     sample->text + 1, sample->name);
	return true;
}

/* A counter that no rule tracks matches nothing. */
static void fetch_counter(struct hap_flow *flow, const struct sample_call *call,
			  struct hap_sample *sample)
{
	bool has_index = hap_after(call->name, "sc_") != NULL;
	bool is_source = hap_after(call->name, "src_") != NULL;
	const char *index = has_index ? call->args[0] : call->name + strlen("sc");
	const json_t *track = json_object_get(
		flow->values, import_printf(flow->hap->import, "track %.1s", index));
	const char *table = call->args[has_index];

	if (!table[0])
		table = is_source ? flow->owner->name : tree_text(track, "table");
	*sample = (struct hap_sample){ .subject = HAP_COUNTER,
				       .name = strchr(call->name, '_') + 1,
				       .text = is_source ? "$client_address"
							 : tree_text(track, "key"),
				       .table = import_copy(flow->hap->import, span_str(table)) };
	sample->text = import_copy(flow->hap->import, span_str(sample->text));
}

/* For the fetches that have no variable in the table. */
static bool fetch_special(struct hap_flow *flow, const struct sample_call *call,
			  struct hap_sample *sample)
{
	struct import *import = flow->hap->import;
	const struct hap_section *named = call->name[0] == 'f' ? flow->frontend : flow->backend;

	if (hap_is(call->name, "var") && (call->n_args > 1 || hap_after(call->args[0], "proc.")))
		return hap_error(flow, call->args[0], "write the value instead of the variable");
	if (hap_is(call->name, "var") && flow->is_response && hap_after(call->args[0], "req."))
		return hap_error(flow, call->args[0],
				 "it has no value in a response; use the scope txn");
	if (hap_is(call->name, "var"))
		return fetch_stored(flow, import_printf(import, "var %s", call->args[0]),
				    call->args[0], sample);
	if (hap_after(call->name, "http_auth"))
		*sample =
			(struct hap_sample){ .subject = HAP_AUTH,
					     .name = call->args[0],
					     .needs_group = hap_is(call->name, "http_auth_group") };
	else if (word_list_has("str int", call->name))
		sample->text = import_value_literal(import, call->args[0]);
	else if (word_list_has("fe_name be_name", call->name))
		sample->text = named ? import_value_literal(import, named->name) : "";
	else
		fetch_counter(flow, call, sample);
	return true;
}

/* HAProxy has discarded the request when it reads the response. */
static bool fetch_is_available(const struct hap_flow *flow, const char *name, const char *variable)
{
	bool is_of_response = word_list_has("$response_header_ $status", variable);
	bool is_of_request =
		word_list_has("$path $target $query $authority$path $query_ $cookie_", variable) ||
		hap_after(name, "req.hdr") || hap_after(name, "req.fhdr");

	if (flow->is_response)
		return !is_of_request || name[0] == '%' || hap_after(name, "capture.");
	return !is_of_response && !(flow->is_tcp && (is_of_request || strstr(name, "proto_http")));
}

static bool fetch_source(struct hap_flow *flow, struct hap_sample *sample)
{
	struct haproxy *hap = flow->hap;

	sample->subject = HAP_CLIENT;
	hap->has_read_source |= !flow->is_tcp;
	return flow->is_tcp || !hap->set_src || hap->set_src_frontend == flow->frontend ||
	       hap_error(flow, "src",
			 "the `set-src` of another frontend would change it; import the "
			 "frontends separately");
}

/* A TCP listener reads the ClientHello only if it does not terminate TLS. */
static bool tls_fetch_is_empty(const struct hap_flow *flow, const char *name, const char *variable)
{
	bool reads_hello = hap_after(name, "req") && strstr(name, "ssl_");

	if (!flow->is_tcp)
		return reads_hello;
	return word_list_has(HAP_SNI " " HAP_HELLO, variable) && reads_hello == flow->is_tls;
}

static bool fetch_variable(struct hap_flow *flow, const struct sample_call *call,
			   struct hap_sample *sample)
{
	const char *variable = sample->text;

	if (!fetch_is_available(flow, call->name, variable))
		return hap_error(flow, call->name,
				 "it has no value at this stage; store it with `http-request "
				 "set-var`, or use `mode http`");
	if (word_list_has("$header_ $response_header_", variable))
		return fetch_header(flow, call, sample);
	if (word_list_has("$query_ $cookie_", variable))
		return fetch_pair(flow, call, sample);
	if (hap_is(variable, "$client_address"))
		return fetch_source(flow, sample);
	if (hap_is(variable, "$path"))
		sample->text = hap_path(flow);
	else if (hap_is(variable, "$target") && !hap_after(call->name, "capture."))
		sample->text = hap_target(flow);
	else if (hap_is(variable, "$query"))
		sample->text = flow_value(flow, "query", variable);
	else if (hap_is(variable, "$authority$path"))
		sample->text = import_value_join(flow->hap->import,
						 flow_value(flow, "header host", "$authority"),
						 hap_path(flow));
	else if (hap_is(variable, "$request_id"))
		tree_set_text(flow->hap->import->config, "forwarded.request_id", "true");
	else if (hap_is(variable, "$server_port") && flow->is_tcp && !flow->has_proxy_protocol)
		sample->text = flow->port;
	else if (tls_fetch_is_empty(flow, call->name, variable))
		sample->text = "";
	return true;
}

static bool fetch_sample(struct hap_flow *flow, struct sample_call *call, struct hap_sample *sample,
			 enum hap_method *ret_method)
{
	const struct hap_keyword *keyword =
		hap_keyword_find(flow->hap, HAP_FETCH, call->name, NULL);
	const char *suffix = strrchr(call->name, '_');

	if (!keyword && suffix && ret_method && hap_method_named(suffix + 1, ret_method)) {
		call->name = import_copy(flow->hap->import,
					 span_of(call->name, (size_t)(suffix - call->name)));
		keyword = hap_keyword_find(flow->hap, HAP_FETCH, call->name, NULL);
	}
	if (hap_keyword_report(flow->hap, flow->at, keyword, call->name) > HAP_DIFFERS || !keyword)
		return false;
	/* In an ACL, `hdr` reads the request even in a rule for responses. */
	if (ret_method && hap_is(call->name, "hdr"))
		call->name = "req.hdr";
	*sample = (struct hap_sample){ .text = keyword->key, .truth = keyword->value };
	return keyword->key ? fetch_variable(flow, call, sample)
			    : fetch_special(flow, call, sample);
}

/* ---- converters ---- */

/* Takes the map, and returns its variable. Without a name, the rule's line names it. */
static const char *add_sample_map(struct hap_flow *flow, const char *name, json_t *map)
{
	struct import *import = flow->hap->import;
	json_t *item = import_config_node(import, flow->at);

	(void)json_object_update_new(item, map);
	if (!name)
		name = import_printf(import, "line_%u", flow->at->line);
	return import_printf(
		import, "$map_%s",
		import_config_add_named(import, "maps", variable_suffix(import, name), item));
}

const char *hap_replace(struct hap_flow *flow, const char *text, const char *regex,
			const char *replacement)
{
	json_t *map = TREE_OF("from", text);

	tree_set_entry(map, "regex", regex, replacement);
	tree_set_text(map, "default", text);
	return add_sample_map(flow, NULL, map);
}

const char *hap_choose(struct hap_flow *flow, const struct hap_literal *literal, const char *yes,
		       const char *no)
{
	json_t *map = TREE_OF("from", literal->test->sample.text);

	tree_set_entry(map, "regex", hap_test_regex(flow->hap->import, literal->test),
		       literal->is_negated ? no : yes);
	tree_set_text(map, "default", literal->is_negated ? yes : no);
	return add_sample_map(flow, NULL, map);
}

static bool add_map_entry(struct hap_flow *flow, json_t *map, struct hap_test *test,
			  const char *entry)
{
	struct import *import = flow->hap->import;
	size_t len = strcspn(entry, " \t");
	const char *key = import_copy(import, span_of(entry, len));
	const char *kind = test->method == HAP_STR   ? "exact"
			   : test->method == HAP_BEG ? "prefix"
						     : "regex";

	if (test->sample.ignores_case && test->method != HAP_REG && hap_has_upper(key))
		return true; /* it never matches after `lower` */
	test->patterns = &key;
	if (test->method > HAP_BEG)
		key = hap_test_regex(import, test);
	test->patterns = NULL;
	if (!json_object_get(tree_get(map, kind), key))
		tree_set_entry(
			map, kind, key,
			import_value_literal(import, entry + len + strspn(entry + len, " \t")));
	return import_source_is_text(span_str(entry));
}

static bool convert_by_map(struct hap_flow *flow, const struct sample_call *call,
			   struct hap_sample *sample)
{
	struct import *import = flow->hap->import;
	const char *text = hap_file(flow->hap, flow->at, call->args[0], FINDING_ERROR), *entry;
	struct hap_test test = { .sample.ignores_case = sample->ignores_case, .n_patterns = 1 };

	if (!text)
		return false;
	if (hap_after(call->name, "map_"))
		(void)hap_method_named(hap_after(call->name, "map_"), &test.method);
	CLEANUP(json_drop)
	json_t *map = TREE_OF("from", sample->text, "ignore_case",
			      sample->ignores_case && test.method <= HAP_BEG ? "true" : NULL);
	for (struct span rest = span_str(text); (entry = hap_next_entry(flow->hap, &rest));) {
		if (!add_map_entry(flow, map, &test, entry))
			return hap_error(flow, call->args[0], "it is not UTF-8 text; convert it");
	}
	tree_set_text(map, "default",
		      call->n_args > 1 ? import_value_literal(import, call->args[1]) : NULL);
	const char *file = basename(call->args[0]);
	const char *name = import_copy(import, span_of(file, strcspn(file, ".")));
	*sample = (struct hap_sample){ .text = add_sample_map(flow, name, json_incref(map)),
				       .map = map };
	(void)json_object_set_nocheck(flow->hap->memo, import_printf(import, "map %p", (void *)map),
				      map);
	return true;
}

static bool convert_by_regex(struct hap_flow *flow, const struct sample_call *call,
			     struct hap_sample *sample)
{
	struct import *import = flow->hap->import;
	const char *regex = call->args[0];
	bool is_anchored = regex[0] == '^' && !strchr(regex, '|');

	if (strchr(call->args[1], '\\') || (strchr(call->args[2], 'g') && !is_anchored))
		return hap_error(flow, call->name,
				 "groups and the flag g are not translated; use `replace-path` "
				 "or `replace-header`");
	const char *head = import_value_join(import, is_anchored ? "" : "$1",
					     import_value_literal(import, call->args[1]));
	sample->text = hap_replace(
		flow, sample->text,
		import_printf(import, is_anchored ? "%s%s(?<rest>.*)" : "%s^(.*?)(?:%s)(?<rest>.*)",
			      sample->ignores_case || strchr(call->args[2], 'i') ? "(?i)" : "",
			      regex),
		import_value_join(import, head, "$rest"));
	return true;
}

static bool convert_to_field(struct hap_flow *flow, const struct sample_call *call,
			     struct hap_sample *sample)
{
	struct import *import = flow->hap->import;
	bool is_host_only = hap_is(call->name, "host_only");
	const char *separators =
		import_value_regex_literal(import, is_host_only ? ":" : call->args[1]);
	uint64_t index = 1;

	if (!is_host_only && (!span_to_u64(span_str(call->args[0]), 100, &index) || !index ||
			      call->n_args != 2 || !separators[0]))
		return hap_error(flow, call->name, "expected a positive index and separators");
	if (index == 1 && hap_is(separators, ":") && hap_is(sample->text, "$authority")) {
		sample->text = "$host";
		return true;
	}
	json_t *map = TREE_OF("from", sample->text);
	const char *regex = import_printf(import,
					  hap_is(call->name, "word")
						  ? "^[%1$s]*(?:[^%1$s]+[%1$s]+){%2$u}([^%1$s]+)"
						  : "^(?:[^%1$s]*[%1$s]){%2$u}([^%1$s]*)",
					  separators, (unsigned)index - 1);
	tree_set_entry(map, "regex", regex, "$1");
	sample->text = add_sample_map(flow, NULL, map);
	return true;
}

static void choose_by_truth(struct hap_flow *flow, struct hap_sample *sample, const char *yes,
			    const char *no)
{
	struct import *import = flow->hap->import;

	if (!hap_is(sample->truth, yes) || !hap_is(no, "http")) {
		json_t *map =
			TREE_OF("from", sample->text, "default", import_value_literal(import, no));
		tree_set_entry(map, "exact", sample->truth, import_value_literal(import, yes));
		sample->text = add_sample_map(flow, NULL, map);
	}
	sample->truth = NULL;
}

/* For a sample that is used as text, and not just matched by an ACL. */
static bool check_value_of_header(const struct hap_flow *flow, const struct hap_sample *sample)
{
	if (sample->subject == HAP_HEADER &&
	    import_config_header_is_discarded(strstr(sample->text, "header_") + strlen("header_")))
		return hap_error(
			flow, sample->name,
			"the edge manages this header, and no variable has it; remove the sample");
	if (sample->is_list)
		hap_warn(flow, "the edge reads the header's whole first line, and HAProxy only its "
			       "last comma-separated value");
	if (sample->subject == HAP_COOKIE)
		hap_warn(flow, "the edge reads the first cookie of this name, in any case, up to "
			       "`;`, and HAProxy the last, up to `;` or `,`");
	return true;
}

static bool convert_sample(struct hap_flow *flow, const struct sample_call *call,
			   struct hap_sample *sample)
{
	const struct hap_keyword *keyword =
		hap_keyword_find(flow->hap, HAP_CONVERTER, call->name, NULL);
	bool is_boolean = sample->truth && sample->truth[0];

	if (hap_keyword_report(flow->hap, flow->at, keyword, call->name) != HAP_TRANSLATED)
		return false;
	if (sample->subject > HAP_CLIENT || is_boolean != hap_is(call->name, "iif"))
		return hap_error(flow, call->name,
				 "it is not translated for this fetch; use an ACL");
	if (hap_is(call->name, "lower")) {
		sample->ignores_case = true;
		return true;
	}
	if (!check_value_of_header(flow, sample))
		return false;
	*sample = (struct hap_sample){ .text = sample->text,
				       .truth = is_boolean ? sample->truth : NULL,
				       .ignores_case = sample->ignores_case };
	if (is_boolean) {
		choose_by_truth(flow, sample, call->args[0], call->args[1]);
		return true;
	}
	if (hap_after(call->name, "map"))
		return convert_by_map(flow, call, sample);
	return hap_is(call->name, "regsub") ? convert_by_regex(flow, call, sample)
					    : convert_to_field(flow, call, sample);
}

/* Returns the rest after the expression, or NULL. */
static const char *read_expression(struct hap_flow *flow, const char *text,
				   struct hap_sample *sample, enum hap_method *ret_method)
{
	struct import *import = flow->hap->import;
	struct sample_call call;
	const char *at = read_sample_call(import, text, &call);

	if (at && !fetch_sample(flow, &call, sample, ret_method))
		return NULL;
	while (at && *at == ',' && import_step(import, 1)) {
		at = read_sample_call(import, at + 1, &call);
		if (at && !convert_sample(flow, &call, sample))
			return NULL;
	}
	if (!at)
		hap_error(flow, text, "expected at most 3 arguments, and a closing parenthesis");
	return at;
}

bool hap_sample(struct hap_flow *flow, const char *expression, struct hap_sample *ret_sample,
		enum hap_method *ret_method)
{
	const char *rest = read_expression(flow, expression, ret_sample, ret_method);

	return rest && (!*rest || hap_error(flow, expression, "remove the text after the sample"));
}

/* ---- log formats ---- */

/* `at` points to the percent sign. Returns the rest, or NULL. */
static const char *read_format_sample(struct hap_flow *flow, const char *at,
				      struct hap_sample *part)
{
	size_t len = 1;

	while (isalpha((unsigned char)at[len]))
		len++;
	const char *name = import_copy(flow->hap->import, span_of(at, len));
	const char *rest = at[1] == '[' ? read_expression(flow, at + 2, part, NULL)
			   : hap_sample(flow, name, part, NULL) ? at + len
								: NULL;
	if (!rest)
		return NULL;
	if ((at[1] == '[' && *rest++ != ']') || part->subject > HAP_CLIENT ||
	    hap_is(part->text, HAP_HELLO)) {
		hap_error(flow, at, "expected %[SAMPLE], with a sample that has a variable");
		return NULL;
	}
	if (!check_value_of_header(flow, part))
		return NULL;
	if (part->truth && part->truth[0] && strchr(part->text, '$'))
		choose_by_truth(flow, part, "1", "0");
	return rest;
}

bool hap_format(struct hap_flow *flow, const char *format, enum hap_format_use use,
		struct hap_sample *ret_sample)
{
	struct import *import = flow->hap->import;
	const char *at = format;

	*ret_sample = (struct hap_sample){ .text = "" };
	while (at && *at && import_step(import, 1)) {
		struct hap_sample part = { 0 };
		if (at[0] == '%' && at[1] != '%') {
			at = read_format_sample(flow, at, &part);
		} else if (use == HAP_FOR_REPLACEMENT && at[0] == '\\' &&
			   isdigit((unsigned char)at[1])) {
			part.text = import_printf(import, "$%c", at[1]);
			at += 2;
		} else {
			at += at[0] == '%';
			size_t len = 1 + strcspn(at + 1, "%\\");
			part.text =
				import_value_literal(import, import_copy(import, span_of(at, len)));
			at += len;
		}
		if (!at)
			return false;
		ret_sample->map = ret_sample->text[0] ? NULL : part.map;
		ret_sample->text = import_value_join(import, ret_sample->text, part.text);
		ret_sample->ignores_case |= part.ignores_case && !hap_is(part.text, "$host");
	}
	if (ret_sample->ignores_case && use != HAP_FOR_COMPARISON)
		hap_warn(flow, "lower: the value keeps its case; `$host` is in lower case");
	return true;
}
