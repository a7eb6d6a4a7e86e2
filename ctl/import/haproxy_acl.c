/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_acl: reads a rule's condition. An ACL is read at each use, because earlier rules may have
 * changed what it tests.
 */

#include "core/base/addr.h"
#include "ctl/import/haproxy.h"

static const char *const predefined_acls[][5] = {
	{ "TRUE", "always_true" },
	{ "FALSE", "always_false" },
	{ "WAIT_END", "wait_end" },
	{ "HTTP", "req.proto_http" },
	{ "HTTP_1.0", "capture.req.ver", "HTTP/1.0" },
	{ "HTTP_1.1", "capture.req.ver", "HTTP/1.1" },
	{ "LOCALHOST", "src", "127.0.0.1/8", "::1" },
	{ "METH_CONNECT", "method", "CONNECT" },
	{ "METH_DELETE", "method", "DELETE" },
	{ "METH_GET", "method", "GET", "HEAD" },
	{ "METH_HEAD", "method", "HEAD" },
	{ "METH_OPTIONS", "method", "OPTIONS" },
	{ "METH_POST", "method", "POST" },
	{ "METH_PUT", "method", "PUT" },
	{ "METH_TRACE", "method", "TRACE" },
};

/* One `acl` line or anonymous ACL. */
struct acl_reader {
	struct hap_flow *flow;
	struct hap_sample sample;
	enum hap_method method;
	bool is_lowered; /* by a converter, so that an upper-case pattern never matches */
	json_t *patterns;
};

bool hap_method_named(const char *name, enum hap_method *ret_method)
{
	static const char *const names[] = { "str", "beg", "end", "sub",
					     "dir", "dom", "reg", "found" };

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (hap_is(name, names[i])) {
			*ret_method = (enum hap_method)i;
			return true;
		}
	}
	return false;
}

static bool read_pattern_file(struct acl_reader *reader, const char *path)
{
	struct haproxy *hap = reader->flow->hap;
	const char *text = hap_file(hap, reader->flow->at, path, FINDING_ERROR), *entry;

	for (struct span rest = span_str(text); text && (entry = hap_next_entry(hap, &rest));) {
		if (!import_source_is_text(span_str(entry)))
			return hap_error(reader->flow, path, "it is not UTF-8 text; convert it");
		(void)json_array_append_new(reader->patterns, json_string(entry));
	}
	return text != NULL;
}

static bool read_match_method(struct acl_reader *reader, const char *name)
{
	bool is_native = reader->sample.subject == HAP_CLIENT ? hap_is(name, "ip")
			 : reader->sample.truth               ? word_list_has("bool int", name)
							      : false;

	return is_native || hap_method_named(name, &reader->method) ||
	       hap_error(reader->flow, name,
			 "it is not a translated match method here; use str, beg, end, sub, dir, "
			 "dom, "
			 "reg or found");
}

static bool read_flags_and_patterns(struct acl_reader *reader, const char *const *words)
{
	for (; *words && (*words)[0] == '-'; words++) {
		const char *flag = *words;
		if (hap_is(flag, "--")) {
			words++;
			break;
		}
		if (hap_is(flag, "-i") && !json_array_size(reader->patterns)) {
			reader->sample.ignores_case = true;
			reader->is_lowered = false;
		} else if (hap_is(flag, "-f") && words[1]) {
			if (!read_pattern_file(reader, *++words))
				return false;
		} else if (hap_is(flag, "-m") && words[1]) {
			if (!read_match_method(reader, *++words))
				return false;
		} else if (!hap_is(flag, "-n")) {
			return hap_error(
				reader->flow, flag,
				"it is not translated here; use -i, -m and -f FILE, in this order");
		}
	}
	for (; *words && !hap_is(*words, "}"); words++)
		(void)json_array_append_new(reader->patterns, json_string(*words));
	return true;
}

/* One test with all patterns, for addresses and for what only a guard can test. */
static bool whole_test(struct acl_reader *reader, const struct hap_term **ret_condition)
{
	struct import *import = reader->flow->hap->import;
	size_t n = json_array_size(reader->patterns);
	const char **patterns = import_alloc(import, (n + 1) * sizeof(*patterns));
	struct hap_test *test = import_alloc(import, sizeof(*test));
	bool is_client = reader->sample.subject == HAP_CLIENT;

	for (size_t i = 0; patterns && i < n; i++) {
		const char *text = json_string_value(json_array_get(reader->patterns, i));
		struct prefix network;
		patterns[i] = import_copy(
			import, span_str(is_client ? import_value_network(import, text) : text));
		if (is_client && !prefix_parse(span_str(patterns[i]), &network))
			return hap_error(reader->flow, text,
					 "it is not an address; write it as IP or IP/BITS");
	}
	if (!test || !patterns || (!n && (is_client || reader->sample.needs_group)))
		return true;
	*test = (struct hap_test){ reader->sample, HAP_STR, patterns, n };
	bool has_passed = reader->sample.subject == HAP_AUTH && !n &&
			  json_object_get(reader->flow->values,
					  import_printf(import, "auth %s", reader->sample.name));
	*ret_condition = hap_term_new(
		import, has_passed ? NULL : hap_literal_new(import, test, false, NULL), NULL);
	return true;
}

/* Leaves only values to compare with. */
static bool reduce_number_patterns(struct acl_reader *reader)
{
	const char *truth = reader->sample.truth;

	if (hap_is(json_string_value(json_array_get(reader->patterns, 0)), "eq"))
		(void)json_array_remove(reader->patterns, 0);
	if (!json_array_size(reader->patterns) && truth[0])
		return json_array_append_new(reader->patterns, json_string(truth)) == 0;
	JSON_EACH (item, reader->patterns) {
		const char *text = json_string_value(item);
		if (text[strspn(text, "0123456789")] || (truth[0] && !hap_is(truth, "1")))
			return hap_error(
				reader->flow, text,
				"ranges and operators are not translated; list the values");
	}
	return true;
}

static const struct hap_term *pattern_condition(struct acl_reader *reader, const char *pattern)
{
	struct import *import = reader->flow->hap->import;
	struct hap_sample sample = reader->sample;
	const char *separators = reader->method == HAP_DIR   ? "/?"
				 : reader->method == HAP_DOM ? "/?.:"
							     : "";
	struct span text = span_from(span_str(pattern), strspn(pattern, separators));

	while (text.len && strchr(separators, text.at[text.len - 1]))
		text.len--;
	bool has_upper = hap_has_upper(pattern);
	if (has_upper && reader->is_lowered && reader->method != HAP_REG)
		return NULL;
	if (sample.is_list && reader->method != HAP_REG && strchr(pattern, ','))
		return NULL;
	if (sample.is_list && reader->method == HAP_REG && strpbrk(pattern, "^$"))
		import_report(import, reader->flow->at, FINDING_WARNING,
			      "the regular expression is matched against a whole header line, not "
			      "against each comma-separated value");
	if (sample.subject == HAP_COOKIE && reader->method == HAP_REG)
		hap_warn(reader->flow, "for a regular expression, only `;` separates cookies; "
				       "HAProxy also splits at `,`");
	/* The edge tells only whether the request asks for an upgrade. */
	if (hap_is(sample.text, "$header_connection") && strcasecmp(pattern, "upgrade") == 0)
		return hap_text_is(
			import,
			(struct hap_sample){ HAP_HEADER, "Upgrade", .text = "$header_upgrade" },
			HAP_FOUND, "");
	if (hap_is(sample.text, "$host") && !has_upper && reader->method != HAP_REG)
		sample.ignores_case = false;
	if (hap_is(sample.text, "$target") && reader->method == HAP_BEG && !strchr(pattern, '?'))
		sample.text = "$path";
	sample.is_list &= reader->method <= HAP_END;
	return hap_text_is(import, sample, reader->method, import_copy(import, text));
}

static bool read_acl_words(struct acl_reader *reader, const char *const *words,
			   const struct hap_term **ret_condition)
{
	struct import *import = reader->flow->hap->import;

	if (!words[0])
		return hap_error(reader->flow, NULL, "the ACL is empty; add a sample fetch");
	if (!hap_sample(reader->flow, words[0], &reader->sample, &reader->method))
		return false;
	/* The origin receives a rewritten path with exactly one leading slash, so that is tested.
	 */
	const char *text = reader->sample.text, *start = hap_after(hap_path(reader->flow), "/");
	if (hap_is(text, hap_path(reader->flow)) && !hap_is(text, "$path") &&
	    (!start || start[0] == '/' || start[0] == '$'))
		reader->sample.text = hap_replace(reader->flow, text, "^/*(.*)", "/$1");
	reader->is_lowered = reader->sample.ignores_case;
	if (!read_flags_and_patterns(reader, words + 1))
		return false;
	if (reader->sample.subject == HAP_CLIENT && reader->method != HAP_STR)
		reader->sample.subject = HAP_TEXT;
	if (reader->sample.subject >= HAP_CLIENT)
		return whole_test(reader, ret_condition);
	if (reader->method == HAP_FOUND) {
		reader->sample.is_list = reader->sample.ignores_case = false;
		*ret_condition = hap_text_is(import, reader->sample, HAP_FOUND, "");
		return true;
	}
	if (reader->sample.truth && !reduce_number_patterns(reader))
		return false;
	JSON_EACH (item, reader->patterns) {
		const char *pattern = json_string_value(item);
		if (hap_is(reader->sample.text, "$server_ip") && strchr(pattern, '/'))
			return hap_error(reader->flow, pattern,
					 "it is a network; list the addresses");
		*ret_condition = hap_or(import, *ret_condition, pattern_condition(reader, pattern));
	}
	return true;
}

static const struct hap_term *unreadable_condition(struct import *import)
{
	return hap_text_is(import, (struct hap_sample){ .subject = HAP_UNREADABLE }, HAP_STR, "");
}

/* `words` ends with NULL or "}". */
static const struct hap_term *acl_condition(struct hap_flow *flow, const struct directive *at,
					    const char *const *words)
{
	CLEANUP(json_drop) json_t *patterns = json_array();
	struct acl_reader reader = { .flow = flow, .patterns = patterns };
	const struct directive *rule = flow->at;
	const struct hap_term *condition = NULL;

	flow->at = at;
	bool is_read = read_acl_words(&reader, words, &condition);
	flow->at = rule;
	return is_read ? condition : unreadable_condition(flow->hap->import);
}

static const struct hap_term *named_condition(struct hap_flow *flow, const char *name)
{
	enum { LINES_PER_STEP = 32 };
	struct import *import = flow->hap->import;
	const struct hap_term *any = NULL;
	bool is_defined = false;
	size_t n = 0;

	HAP_EACH (line, flow->owner, "acl") {
		if (!import_step(import, ++n % LINES_PER_STEP == 0) ||
		    !hap_is(line->at.args[0], name))
			continue;
		any = hap_or(import, any, acl_condition(flow, &line->at, line->at.args + 1));
		is_defined = true;
	}
	if (is_defined)
		return any;
	for (size_t i = 0; i < ARRAY_LEN(predefined_acls); i++) {
		if (hap_is(predefined_acls[i][0], name))
			return acl_condition(flow, flow->at, predefined_acls[i] + 1);
	}
	import_report(import, flow->at, FINDING_ERROR,
		      "there is no ACL \"%.60s\" in this section; define it with `acl`", name);
	return unreadable_condition(import);
}

/* Leaves `*words` at the ACL's last word. */
static const struct hap_term *operand_condition(struct hap_flow *flow, const char *name,
						const char *const **words)
{
	const char *const *first = *words + 1;

	if (!hap_is(name, "{"))
		return named_condition(flow, name);
	while ((*words)[1] && !hap_is(**words, "}"))
		++*words;
	if (hap_is(**words, "}"))
		return acl_condition(flow, flow->at, first);
	hap_error(flow, NULL, "a `{` is not closed; add `}` with a space before it");
	return unreadable_condition(flow->hap->import);
}

const struct hap_term *hap_condition(struct hap_flow *flow, const char *const *words)
{
	struct import *import = flow->hap->import;
	const struct hap_term *any = NULL, *all = hap_term_new(import, NULL, NULL);
	bool is_unless = hap_is(*words, "unless"), is_negated = false;

	for (words += *words != NULL; *words; words++) {
		const char *name = *words + strspn(*words, "!");
		is_negated ^= (name - *words) % 2;
		if (word_list_has("|| or", name)) {
			any = hap_or(import, any, all);
			all = hap_term_new(import, NULL, NULL);
		} else if (name[0]) {
			const struct hap_term *one = operand_condition(flow, name, &words);
			all = hap_and(import, all, is_negated ? hap_not(import, one) : one);
			is_negated = false;
		}
	}
	any = hap_or(import, any, all);
	return is_unless ? hap_not(import, any) : any;
}
