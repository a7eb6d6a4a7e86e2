/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_parse: splits the text into words (section 2.2 of HAProxy's manual), and files each line
 * under its section and keyword.
 */
#include <ctype.h>

#include "ctl/import/haproxy.h"

struct hap_parser {
	struct haproxy *hap;
	struct directive at;
	struct hap_section *section, *defaults, **end;
	json_t *environment; /* from setenv */
	struct buf word;
	size_t n_open_ifs;
	bool skips_section;
	bool is_damaged; /* a variable on this line could not be expanded */
};

/* ---- words ---- */

/* `text` follows the backslash. Returns how many of its bytes belong to the escape. */
static size_t unescape_byte(struct buf *word, const char *text, char quote)
{
	static const char letters[] = " #\\'\"nrt$", bytes[] = " #\\'\"\n\r\t$";
	const char *letter = text[0] ? strchr(letters, text[0]) : NULL;

	if (text[0] == 'x' && isxdigit((unsigned char)text[1]) &&
	    isxdigit((unsigned char)text[2])) {
		const char digits[] = { text[1], text[2], '\0' };
		buf_add_byte(word, (uint8_t)strtoul(digits, NULL, 16));
		return 3;
	}
	bool is_escape = letter && (*letter != '$' || quote);
	buf_add_byte(word, is_escape ? (uint8_t)bytes[letter - letters] : '\\');
	return is_escape;
}

/* `text` follows the dollar sign: NAME, {NAME} or {NAME-DEFAULT}. Returns its length. */
static size_t expand_environment(struct hap_parser *parser, const char *text)
{
	struct import *import = parser->hap->import;
	size_t start = text[0] == '{', end = start;

	while (isalnum((unsigned char)text[end]) || text[end] == '_')
		end++;
	const char *name = import_copy(import, span_of(text + start, end - start));
	const char *own = json_string_value(json_object_get(parser->environment, name));
	const char *value = own ? own : getenv(name);
	size_t close = start ? end + strcspn(text + end, "}") : end;

	if (start && text[end] == '-' && !value)
		value = import_copy(import, span_of(text + end + 1, close - end - 1));
	if (start && (!text[close] || (close > end && text[end] != '-')))
		import_report(import, &parser->at, FINDING_ERROR,
			      "only ${NAME} and ${NAME-DEFAULT} are expanded; write the value");
	else if (!value)
		import_report(import, &parser->at, FINDING_ERROR,
			      "the environment variable %.60s is not set; set it, and import again",
			      name);
	else if (!own)
		import_report(import, &parser->at, FINDING_WARNING,
			      "the result contains the present value of $%.60s", name);
	parser->is_damaged |= !value || (start && text[end] != '}' && text[end] != '-');
	buf_add_str(&parser->word, value ? value : "");
	return close + (start && text[close]);
}

/* Reads into parser->word. Returns the rest of the line, or NULL if a quote is not closed. */
static const char *read_quoted_word(struct hap_parser *parser, const char *at)
{
	char quote = '\0';

	buf_reset(&parser->word);
	while (*at && (quote || !(isspace((unsigned char)*at) || *at == '#'))) {
		char byte = *at++;
		if (byte == quote)
			quote = '\0';
		else if (!quote && (byte == '"' || byte == '\''))
			quote = byte;
		else if (byte == '\\' && quote != '\'')
			at += unescape_byte(&parser->word, at, quote);
		else if (byte == '$' && quote == '"' &&
			 (isalpha((unsigned char)*at) || *at == '_' || *at == '{'))
			at += expand_environment(parser, at);
		else
			buf_add_byte(&parser->word, (uint8_t)byte);
	}
	return quote ? NULL : at;
}

/* Returns NULL, or what is wrong with the line. */
static const char *split_config_line(struct hap_parser *parser, const char *at, const char **words,
				     size_t *ret_n)
{
	for (*ret_n = 0;; ++*ret_n) {
		at += strspn(at, " \t\r\f\v");
		if (!*at || *at == '#')
			return NULL;
		if (*ret_n == HAP_MAX_WORDS)
			return "the line has more than 256 words; split it";
		at = read_quoted_word(parser, at);
		if (!at)
			return "a quote is not closed; close it on the same line";
		if (parser->word.failed)
			return "a word is longer than 64 KiB; shorten it";
		if (!import_source_is_text(buf_span(&parser->word)))
			return "a word has a control character or is not UTF-8; remove it";
		words[*ret_n] = import_copy(parser->hap->import, buf_span(&parser->word));
	}
}

/* ---- sections ---- */

static struct hap_group *find_group(const struct hap_section *section, const char *name)
{
	struct hap_group *group = section ? section->groups : NULL;

	while (group && !hap_is(group->name, name))
		group = group->next;
	return group;
}

static void file_line(struct import *import, struct hap_section *section, const char *name,
		      struct hap_line line)
{
	struct hap_line *copy = import_alloc(import, sizeof(*copy));
	struct hap_group *group = find_group(section, name);

	if (!group && (group = import_alloc(import, sizeof(*group)))) {
		*group = (struct hap_group){ .name = name, .next = section->groups };
		section->groups = group;
	}
	if (!copy || !group)
		return;
	*copy = line;
	copy->next = NULL;
	/* A section's own check rules replace those of its defaults. */
	if (!group->last || (group->last->is_inherited && !line.is_inherited &&
			     word_list_has("http-check tcp-check", name)))
		group->first = copy;
	else
		group->last->next = copy;
	group->last = copy;
}

static void inherit_defaults(struct hap_parser *parser, struct hap_section *section)
{
	struct import *import = parser->hap->import;
	const char *from = hap_word_after(section->at.args, "from");
	const struct hap_section *defaults =
		hap_is(section->at.name, "defaults") ? NULL : parser->defaults;

	if (from && !(defaults = hap_section_find(parser->hap, "defaults", from)))
		import_report(import, &section->at, FINDING_ERROR,
			      "there is no `defaults %.60s` before this line; add it", from);
	section->is_closed = defaults ? defaults->is_closed : from != NULL;
	if (section->at.n_args > (from ? 3U : 1U)) {
		import_report(import, &section->at, FINDING_ERROR,
			      "expected only a name and `from`; put an address on a `bind` line");
		section->is_closed = true;
	}
	for (struct hap_group *group = defaults ? defaults->groups : NULL; group;
	     group = group->next) {
		for (struct hap_line *line = group->first; line && import_step(import, 1);
		     line = line->next) {
			struct hap_line copy = *line;
			copy.is_inherited = true;
			file_line(import, section, group->name, copy);
		}
	}
}

static bool is_proxy_section(const struct hap_section *section)
{
	return word_list_has("defaults frontend backend listen", section->at.name);
}

static void open_section(struct hap_parser *parser, const struct hap_keyword *keyword,
			 const struct directive *at)
{
	struct hap_section *section = import_alloc(parser->hap->import, sizeof(*section));

	parser->skips_section = hap_keyword_report(parser->hap, at, keyword, "") != HAP_TRANSLATED;
	if (!section || hap_is(at->name, "global")) {
		parser->section = &parser->hap->global;
		return;
	}
	*section = (struct hap_section){ .at = *at, .name = at->n_args ? at->args[0] : "" };
	if (is_proxy_section(section))
		inherit_defaults(parser, section);
	if (hap_is(at->name, "defaults"))
		parser->defaults = section;
	parser->section = *parser->end = section;
	parser->end = &section->next;
}

/* Moves the second word of a keyword such as "timeout client" from the arguments to the name. */
static const struct hap_keyword *find_directive(struct haproxy *hap, enum hap_scope scope,
						struct directive *at)
{
	const char *pair =
		import_printf(hap->import, "%s %s", at->name, at->n_args ? at->args[0] : "");
	/* With its argument, tune.bufsize would match only the wildcard. */
	const struct hap_keyword *keyword =
		strchr(at->name, '.') ? NULL : hap_keyword_find(hap, scope, pair, NULL);

	if (!keyword && !strchr(at->name, '.'))
		keyword = hap_keyword_find(hap, scope, import_printf(hap->import, "%s *", at->name),
					   NULL);
	if (at->n_args &&
	    (keyword || (scope == HAP_PROXY && word_list_has("option timeout", at->name)))) {
		at->name = pair;
		at->args++;
		at->n_args--;
		return keyword;
	}
	return hap_keyword_find(hap, scope, at->name, NULL);
}

/* For lines that are otherwise refused. Every option that the table lacks is off by default. */
static bool states_default(struct haproxy *hap, const struct hap_line *line)
{
	static const char *const defaults[] = {
		"maxconnrate 0",
		"maxsessrate 0",
		"maxsslrate 0",
		"rate-limit sessions 0",
		"option http-restrict-req-hdr-names preserve",
		"compression direction response",
		NULL,
	};
	const char *text = line->at.name;

	if (line->is_negated)
		return !line->keyword && hap_after(text, "option ");
	for (size_t i = 0; i < MIN(line->at.n_args, (size_t)2) &&
			   (!line->keyword || line->keyword->support >= HAP_LOST);
	     i++)
		text = import_printf(hap->import, "%s %s", text, line->at.args[i]);
	return hap_has_word(defaults, text);
}

static void add_directive(struct hap_parser *parser, struct hap_line line)
{
	struct haproxy *hap = parser->hap;
	struct hap_section *section = parser->section;
	enum hap_scope scope = section == &hap->global     ? HAP_GLOBAL
			       : is_proxy_section(section) ? HAP_PROXY
							   : HAP_OTHER;

	line.is_negated = hap_is(line.at.name, "no") && line.at.n_args;
	if (line.is_negated) {
		line.at.name = *line.at.args++;
		line.at.n_args--;
	}
	line.keyword = find_directive(hap, scope, &line.at);
	if (states_default(hap, &line)) {
		import_report(hap->import, &line.at, FINDING_IGNORED, "this is HAProxy's default");
		return;
	}
	if (!line.is_negated || !line.keyword)
		section->is_closed |=
			hap_keyword_report(hap, &line.at, line.keyword, "") == HAP_UNSAFE;
	if (!line.keyword)
		return;
	if (hap_is(line.at.name, "setenv") && line.at.n_args == 2)
		(void)json_object_set_new(parser->environment, line.at.args[0],
					  json_string(line.at.args[1]));
	file_line(hap->import, section, line.keyword->key ? line.keyword->key : line.at.name, line);
}

static void parse_words(struct hap_parser *parser, const char *const *words, size_t n)
{
	struct import *import = parser->hap->import;
	struct hap_line line = { .at = parser->at };

	line.at.name = words[0];
	line.at.n_args = n - 1;
	/* Two more NULLs let a reader look at the first three arguments without counting. */
	line.at.args = import_alloc(import, (n + 2) * sizeof(*words));
	if (!line.at.args)
		return;
	memcpy(line.at.args, words + 1, (n - 1) * sizeof(*words));
	const struct hap_keyword *section =
		hap_keyword_find(parser->hap, HAP_SECTION, words[0], NULL);
	if (hap_is(words[0], ".if")) {
		import_report(
			import, &line.at, FINDING_ERROR,
			"conditional blocks are not evaluated; keep only the lines that apply");
		parser->n_open_ifs++;
	} else if (word_list_has(".elif .else .endif", words[0]) && parser->n_open_ifs) {
		parser->n_open_ifs -= hap_is(words[0], ".endif");
	} else if (section) {
		open_section(parser, section, &line.at);
	} else if (!parser->section) {
		import_report(import, &line.at, FINDING_ERROR,
			      "expected a section such as `global` or `frontend`; check that this "
			      "is an HAProxy configuration");
		import->unreadable = true;
	} else if (!parser->skips_section) {
		add_directive(parser, line);
	}
}

void hap_parse(struct haproxy *hap, const char *file, struct span text)
{
	CLEANUP(json_drop) json_t *environment = json_object();
	struct hap_parser parser = { .hap = hap,
				     .at = { .name = "", .file = file },
				     .end = &hap->sections,
				     .environment = environment };
	struct import *import = hap->import;
	const char *words[HAP_MAX_WORDS];
	struct span line;

	buf_init(&parser.word, IMPORT_MAX_WORD_BYTES);
	while (!import->unreadable && span_cut(&text, '\n', &line) && import_step(import, 1)) {
		size_t n;
		parser.at.line++;
		parser.is_damaged = false;
		const char *error =
			split_config_line(&parser, import_copy(import, line), words, &n);
		if (error) {
			import_report(import, &parser.at, FINDING_ERROR, "%s", error);
			import->unreadable = true;
		} else if (n) {
			parse_words(&parser, words, n);
		}
		if (parser.section && (parser.is_damaged || parser.n_open_ifs))
			parser.section->is_closed = true;
	}
	buf_fini(&parser.word);
}

/* ---- reading the result ---- */

struct hap_section *hap_section_find(struct haproxy *hap, const char *kinds, const char *name)
{
	enum { SECTIONS_PER_STEP = 32 };
	struct hap_section *found = NULL;
	size_t n = 0;

	for (struct hap_section *section = hap->sections; section; section = section->next, n++) {
		if (!hap_is(section->name, name) || !word_list_has(kinds, section->at.name))
			continue;
		/* The two branches of an .if may define the same name. */
		if (!found || !found->is_closed)
			found = section;
	}
	return import_step(hap->import, n / SECTIONS_PER_STEP) ? found : NULL;
}

struct hap_line *hap_lines(const struct hap_section *section, const char *group)
{
	const struct hap_group *found = find_group(section, group);

	return found ? found->first : NULL;
}

struct hap_line *hap_setting(const struct hap_section *section, const char *group)
{
	const struct hap_group *found = find_group(section, group);

	return found && found->last && !found->last->is_negated ? found->last : NULL;
}

const char *hap_value(const struct hap_section *section, const char *group)
{
	const struct hap_line *line = hap_setting(section, group);

	return line ? line->at.args[0] : NULL;
}

const char *hap_word_after(const char *const *words, const char *name)
{
	while (*words && !hap_is(*words, name))
		words++;
	return *words ? words[1] : NULL;
}

bool hap_has_word(const char *const *words, const char *name)
{
	while (*words && !hap_is(*words, name))
		words++;
	return *words != NULL;
}

uint64_t hap_time_ms(struct haproxy *hap, const struct directive *at, const char *text)
{
	static const struct {
		const char *name;
		uint64_t us;
	} units[] = { { "us", 1 },       { "", 1000 },        { "ms", 1000 },      { "s", 1000000 },
		      { "m", 60000000 }, { "h", 3600000000 }, { "d", 86400000000 } };
	size_t n_digits = text ? strspn(text, "0123456789") : 0;
	uint64_t n;

	for (size_t i = 0; n_digits && i < ARRAY_LEN(units); i++) {
		if (hap_is(text + n_digits, units[i].name) &&
		    span_to_u64(span_of(text, n_digits), INT64_MAX / units[i].us, &n))
			return (n * units[i].us + 999) / 1000;
	}
	import_report(hap->import, at, FINDING_ERROR, "\"%.60s\" is not a time; write one like 30s",
		      text ? text : "");
	return 0;
}

const char *hap_timeout(struct haproxy *hap, const struct hap_line *line, uint64_t max_ms)
{
	if (!line)
		return NULL;
	uint64_t ms = hap_time_ms(hap, &line->at, line->at.args[0]);
	if (ms && ms <= max_ms)
		return import_value_duration(hap->import, ms);
	const char *longest = import_value_duration(hap->import, max_ms);
	import_report(hap->import, &line->at, FINDING_WARNING, "the edge waits at most %s",
		      longest);
	return longest;
}

const char *hap_file(struct haproxy *hap, const struct directive *at, const char *path,
		     enum finding_kind kind)
{
	struct import *import = hap->import;
	const char *key = import_printf(import, "file %s", path);
	struct span text;

	if (json_object_get(hap->memo, key))
		return json_string_value(json_object_get(hap->memo, key));
	const char *failure = import_source_read(import, import_absolute_path(import, path), &text);
	if (failure) {
		import_report(import, at, kind, "cannot read %.200s: %s; %s", path, failure,
			      kind == FINDING_ERROR ? "copy it to this host, or use --prefix"
						    : "the edge uses its own page");
		return NULL;
	}
	(void)json_object_set_new_nocheck(hap->memo, key,
					  json_stringn_nocheck((const char *)text.at, text.len));
	return (const char *)text.at;
}

const char *hap_next_entry(struct haproxy *hap, struct span *rest)
{
	struct span line;

	while (span_cut(rest, '\n', &line) && import_step(hap->import, 1)) {
		line = span_trim(span_first(line, span_find(line, '\r')));
		if (line.len && line.at[0] != '#')
			return import_copy(hap->import, line);
	}
	return NULL;
}

/* ---- options of `bind` and `server` ---- */

bool hap_read_options(struct haproxy *hap, const struct directive *at, enum hap_scope scope,
		      const char *const *words, json_t *options)
{
	bool is_safe = true;

	for (; *words && import_step(hap->import, 1); words++) {
		const char *name = *words, *argument, *positive = hap_after(name, "no-");
		const struct hap_keyword *keyword = hap_keyword_find(hap, scope, name, &argument);
		if (!keyword && positive && hap_keyword_find(hap, scope, positive, NULL)) {
			(void)json_object_del(options, positive);
			tree_set_text(options, name, "true");
			continue;
		}
		is_safe &= hap_keyword_report(hap, at, keyword, name) != HAP_UNSAFE;
		if (!keyword)
			break;
		if (argument[0] && !*++words) {
			import_report(hap->import, at, FINDING_ERROR, "%s needs a value; add it",
				      name);
			return false;
		}
		const char *value = argument[0] ? *words : "true";
		if (hap_is(argument, "TIME"))
			value = import_value_duration(hap->import, hap_time_ms(hap, at, value));
		if (hap_is(name, "enabled"))
			(void)json_object_del(options, "disabled");
		if (scope == HAP_BIND && hap_after(name, "crt"))
			tree_append(options, "certificates", TREE_OF(name, value));
		else
			tree_set_text(options, name, value);
	}
	return is_safe;
}

void hap_apply_options(struct haproxy *hap, enum hap_scope scope, json_t *options, json_t *node)
{
	const char *name;
	json_t *value;

	json_object_foreach (options, name, value) {
		const struct hap_keyword *keyword = hap_keyword_find(hap, scope, name, NULL);
		if (keyword && keyword->key)
			tree_set_text(node, keyword->key,
				      keyword->value ? keyword->value : json_string_value(value));
	}
	if (hap_is(tree_text(options, "ssl-min-ver"), "TLSv1.3"))
		tree_set_text(node, "tls.min_version", "1.3");
}

const char *hap_tls_path(struct haproxy *hap, const char *base, const char *path)
{
	const char *directory = hap_value(&hap->global, base);

	if (!path[0])
		return NULL;
	if (directory && path[0] != '/')
		path = import_printf(hap->import, "%s/%s", directory, path);
	return import_absolute_path(hap->import, path);
}
