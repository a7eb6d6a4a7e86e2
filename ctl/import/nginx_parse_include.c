/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_parse_include: nginx's syntax of words, quotes and blocks, and `include`.
 */
#include <errno.h>
#include <glob.h>

#include "ctl/import/nginx.h"

enum nginx_token {
	NGINX_TOKEN_WORD,
	NGINX_TOKEN_ERROR,
	NGINX_TOKEN_EOF,
	NGINX_TOKEN_END = ';',
	NGINX_TOKEN_OPEN = '{',
	NGINX_TOKEN_CLOSE = '}',
};

struct nginx_parser {
	struct nginx *nginx;
	struct import *import;
	struct span rest;
	const char *file, *path;
	const struct nginx_parser *includer;
	unsigned line, depth;
	struct directive *block, **tail; /* where the next directive goes */
};

static enum nginx_token nginx_syntax_error(struct nginx_parser *parser, unsigned line,
					   const char *text)
{
	const struct directive place = { .name = "", .file = parser->file, .line = line };

	import_report(parser->import, &place, FINDING_ERROR, "%s", text);
	parser->import->unreadable = true;
	return NGINX_TOKEN_ERROR;
}

static bool is_nginx_space(uint8_t byte)
{
	return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static void consume_bytes(struct nginx_parser *parser, size_t n)
{
	for (size_t i = 0; i < n; i++)
		parser->line += parser->rest.at[i] == '\n';
	parser->rest = span_from(parser->rest, n);
}

static void skip_nginx_spaces(struct nginx_parser *parser)
{
	while (parser->rest.len &&
	       (is_nginx_space(parser->rest.at[0]) || parser->rest.at[0] == '#'))
		consume_bytes(parser,
			      parser->rest.at[0] == '#' ? span_find(parser->rest, '\n') : 1);
}

/* The index of the closing quote, or of the byte that ends an unquoted word. */
static size_t nginx_word_end(struct span text, uint8_t quote)
{
	for (size_t i = quote != 0; i < text.len; i++) {
		uint8_t byte = text.at[i];
		if (byte == '\\')
			i++;
		else if (quote ? byte == quote
			       : is_nginx_space(byte) || byte == ';' ||
					 (byte == '{' && i && text.at[i - 1] != '$'))
			return i;
	}
	return text.len;
}

/* Other backslashes stay, for regular expressions. A file with CRLF reads like one with LF. */
static const char *unescape_nginx_word(struct import *import, struct span raw)
{
	static const char letters[] = "\"'\\trn", bytes[] = "\"'\\\t\r\n";
	char *word = import_alloc(import, raw.len + 1), *out = word;

	for (size_t i = 0; word && i < raw.len; i++) {
		uint8_t next = i + 1 < raw.len ? raw.at[i + 1] : 0;
		const char *escape = raw.at[i] == '\\' && next ? strchr(letters, next) : NULL;
		if (escape) {
			*out++ = bytes[escape - letters];
			i++;
		} else if (raw.at[i] != '\r' || next != '\n') {
			*out++ = (char)raw.at[i];
		}
	}
	return word ? word : "";
}

static enum nginx_token read_nginx_token(struct nginx_parser *parser, const char **ret_word)
{
	skip_nginx_spaces(parser);
	if (!parser->rest.len)
		return NGINX_TOKEN_EOF;
	uint8_t first = parser->rest.at[0], quote = first == '"' || first == '\'' ? first : 0;
	if (first == ';' || first == '{' || first == '}') {
		consume_bytes(parser, 1);
		return (enum nginx_token)first;
	}
	size_t end = nginx_word_end(parser->rest, quote);
	struct span raw = span_from(span_first(parser->rest, end), quote != 0);
	if (quote && end == parser->rest.len)
		return nginx_syntax_error(parser, parser->line, "this quotation is never closed");
	if (raw.len > IMPORT_MAX_WORD_BYTES)
		return nginx_syntax_error(parser, parser->line, "this word is longer than 64 KiB");
	if (!import_source_is_text(raw))
		return nginx_syntax_error(parser, parser->line,
					  "this line has a control character or is not UTF-8");
	*ret_word = unescape_nginx_word(parser->import, raw);
	consume_bytes(parser, end + (quote != 0));
	return parser->import->exhausted ? NGINX_TOKEN_ERROR : NGINX_TOKEN_WORD;
}

/* Reads words up to the next other token. *ret_directive stays NULL if there are none. */
static enum nginx_token read_nginx_directive(struct nginx_parser *parser,
					     struct directive **ret_directive)
{
	CLEANUP(buf_fini) struct buf words;
	const char *word = NULL, *wrapped = NULL;
	enum nginx_token token;

	buf_init(&words, IMPORT_MAX_MEMORY_BYTES);
	skip_nginx_spaces(parser);
	unsigned line = parser->line;
	bool is_wrapped = false;
	while ((token = read_nginx_token(parser, &word)) == NGINX_TOKEN_WORD) {
		unsigned end_line = parser->line;
		buf_add(&words, span_of(&word, sizeof(word)));
		wrapped = is_wrapped ? word : wrapped;
		skip_nginx_spaces(parser);
		is_wrapped = parser->line > end_line && parser->rest.len &&
			     !strchr("\"'", parser->rest.at[0]);
	}
	parser->import->exhausted |= words.failed;
	if (!words.len)
		return token;
	struct nginx_directive *directive = import_alloc(parser->import, sizeof(*directive));
	const char **all = import_alloc(parser->import, words.len + sizeof(word));
	if (!directive || !all)
		return NGINX_TOKEN_ERROR;
	memcpy(all, words.at, words.len);
	directive->base = (struct directive){ .name = all[0],
					      .args = all + 1,
					      .n_args = words.len / sizeof(word) - 1,
					      .file = parser->file,
					      .line = line,
					      .parent = parser->block,
					      .is_block = token == NGINX_TOKEN_OPEN };
	directive->path = parser->path;
	directive->wrapped = wrapped;
	*ret_directive = &directive->base;
	return token;
}

static bool parse_nginx_block(struct nginx_parser *parser, const struct directive *opened);

/* A file that cannot be read may have held access rules, or entries of a map that one tests. */
static void refuse_include(struct nginx_parser *parser, const struct directive *include,
			   const char *path, const char *cause)
{
	import_report(parser->import, include, FINDING_ERROR,
		      "cannot read %s: %s; copy the file here, or set --prefix", path, cause);
	bool is_map = word_list_has("map geo", parser->block->name);
	nginx_of(is_map ? parser->block->parent : parser->block)->lost_access = true;
}

static bool include_nginx_file(struct nginx_parser *parser, const struct directive *include,
			       const char *path)
{
	struct import *import = parser->import;
	struct nginx_parser inner = *parser;
	struct span base = span_str(parser->nginx->conf_directory);

	for (const struct nginx_parser *outer = parser; outer; outer = outer->includer) {
		if (outer->path && strcmp(outer->path, path) == 0) {
			nginx_syntax_error(parser, include->line, "this file includes itself");
			return false;
		}
	}
	const char *failure = import_source_read(import, path, &inner.rest);
	if (failure) {
		refuse_include(parser, include, path, failure);
		return import->n_files <= IMPORT_MAX_FILES;
	}
	inner.path = import_copy(import, span_str(path));
	bool is_below = base.len && span_starts(span_str(path), base) && path[base.len] == '/';
	inner.file = is_below ? inner.path + base.len + 1 : inner.path;
	inner.includer = parser;
	inner.line = 1;
	inner.depth++;
	bool ok = parse_nginx_block(&inner, NULL);
	parser->tail = inner.tail;
	return ok;
}

/* nginx accepts a pattern without a match. If even its directory is missing, this is probably
 * another host or another base directory. */
static void report_empty_pattern(struct nginx_parser *parser, const struct directive *include,
				 const char *path)
{
	const char *slash = memrchr(path, '/', strcspn(path, "*?["));
	const char *directory =
		import_copy(parser->import, span_of(path, slash ? (size_t)(slash - path) : 0));

	if (!directory[0] || access(directory, F_OK) == 0)
		import_report(parser->import, include, FINDING_IGNORED, "no file matches %s", path);
	else if (parser->block->parent && !word_list_has("http stream", parser->block->name))
		refuse_include(
			parser, include, path,
			"its directory does not exist (create it, if it is meant to be empty)");
	else
		import_report(parser->import, include, FINDING_WARNING,
			      "the directory of %s does not exist, so any servers and access rules "
			      "in it are missing; copy it here, or set --prefix",
			      path);
}

static bool include_nginx_files(struct nginx_parser *parser, const struct directive *include)
{
	const char *path = nginx_conf_path(parser->nginx, include->args[0]);
	glob_t found = { 0 };
	bool ok = true;

	if (!strpbrk(include->args[0], "*?[") || !parser->import->directory) {
		if (span_ends(span_str(path), SPAN_LIT("/mime.types")) && access(path, F_OK) < 0) {
			import_report(parser->import, include, FINDING_WARNING,
				      "%s is missing, so the edge's built-in types are used", path);
			nginx_of(nginx_enclosing(parser->block, ""))->lacks_types = true;
			return true;
		}
		return include_nginx_file(parser, include, path);
	}
	if (!import_step(parser->import, IMPORT_MAX_STEPS / IMPORT_MAX_FILES))
		return false;
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): meridianctl has one thread here */
	int r = glob(path, GLOB_ERR, NULL, &found);
	if (r && r != GLOB_NOMATCH && errno != ENOENT)
		refuse_include(parser, include, path, "a directory is not readable");
	else if (r)
		report_empty_pattern(parser, include, path);
	for (size_t i = 0; ok && i < found.gl_pathc; i++)
		ok = include_nginx_file(parser, include, found.gl_pathv[i]);
	globfree(&found);
	return ok;
}

/* Lua has its own syntax. Counting braces is enough to report the directive and go on. */
static void skip_lua_block(struct nginx_parser *parser)
{
	for (size_t open = 1; open && parser->rest.len; consume_bytes(parser, 1)) {
		open += parser->rest.at[0] == '{';
		open -= parser->rest.at[0] == '}';
	}
}

static bool add_nginx_directive(struct nginx_parser *parser, struct directive *directive)
{
	if (!directive->is_block && directive->n_args == 1 &&
	    strcmp(directive->name, "include") == 0)
		return include_nginx_files(parser, directive);
	*parser->tail = directive;
	parser->tail = &directive->next;
	if (!directive->is_block)
		return true;
	if (span_ends(span_str(directive->name), SPAN_LIT("_by_lua_block"))) {
		skip_lua_block(parser);
		return true;
	}
	struct nginx_parser inner = *parser;
	inner.block = directive;
	inner.tail = &directive->children;
	inner.depth++;
	bool ok = parse_nginx_block(&inner, directive);
	parser->rest = inner.rest;
	parser->line = inner.line;
	return ok;
}

/* Reads to the brace that closes `opened`, or to the end of the file if that is NULL. */
static bool parse_nginx_block(struct nginx_parser *parser, const struct directive *opened)
{
	struct directive *directive = NULL;
	enum nginx_token token;

	if (parser->depth > IMPORT_MAX_DEPTH) {
		nginx_syntax_error(parser, parser->line,
				   "blocks and included files are nested more than 32 deep");
		return false;
	}
	while ((token = read_nginx_directive(parser, &directive)) >= NGINX_TOKEN_END &&
	       token != NGINX_TOKEN_CLOSE && directive) {
		if (!add_nginx_directive(parser, TAKE(directive)))
			return false;
	}
	if (token == NGINX_TOKEN_ERROR)
		return false;
	if (directive)
		nginx_syntax_error(parser, directive->line,
				   word_list_has("global defaults frontend", directive->name)
					   ? "this looks like an HAProxy file; use `import haproxy`"
					   : "this directive does not end with \";\"");
	else if (token == (opened ? NGINX_TOKEN_CLOSE : NGINX_TOKEN_EOF))
		return true;
	else if (opened && token == NGINX_TOKEN_EOF)
		nginx_syntax_error(parser, opened->line, "this block is never closed with \"}\"");
	else
		nginx_syntax_error(parser, parser->line,
				   import_printf(parser->import, "unexpected \"%c\"", (int)token));
	return false;
}

/* ---- base directories ---- */

static bool pattern_exists(struct import *import, const char *directory, const char *pattern)
{
	glob_t found = { 0 };

	if (!import_step(import, 1))
		return false;
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): meridianctl has one thread here */
	int r = glob(import_printf(import, "%s/%s", directory, pattern), GLOB_NOSORT, NULL, &found);
	globfree(&found);
	return r == 0;
}

/* --prefix also serves for a file that was copied away from what it includes. */
const char *nginx_conf_path(struct nginx *nginx, const char *path)
{
	struct import *import = nginx->import;
	const char *base = nginx->conf_directory;

	if (!base || path[0] == '/')
		return path;
	if (strcmp(base, import->directory) != 0 && !pattern_exists(import, base, path) &&
	    (pattern_exists(import, import->directory, path) ||
	     (import->file_directory && !pattern_exists(import, base, "nginx.conf"))))
		base = import->directory;
	return import_printf(import, "%s/%s", base, path + (strncmp(path, "./", 2) == 0 ? 2 : 0));
}

/* The parent of the directory if that has one of the names, and otherwise the directory. */
static const char *directory_above(struct import *import, const char *directory, const char *names)
{
	const char *slash = strrchr(directory, '/');

	if (!slash || !word_list_has(names, slash + 1))
		return directory;
	return import_copy(import, span_of(directory, (size_t)(slash - directory)));
}

/* A site's file is one directory below nginx.conf. Built from source, nginx has PREFIX/conf. */
static void find_base_directories(struct nginx *nginx)
{
	static const char sites[] = "sites-available sites-enabled conf.d http.d";
	struct import *import = nginx->import;

	nginx->conf_directory =
		directory_above(import, import->file_directory ?: import->directory, sites);
	import->directory = directory_above(import, import->directory, sites);
	if (!import->file_directory && !pattern_exists(import, import->directory, "html"))
		import->directory = directory_above(import, import->directory, "conf");
}

struct directive *nginx_parse(struct nginx *nginx, const char *file, struct span text)
{
	static const char *no_args[] = { NULL };
	struct import *import = nginx->import;
	struct nginx_directive *root = import_alloc(import, sizeof(*root));

	if (import->directory)
		find_base_directories(nginx);
	if (!root)
		return NULL;
	root->base = (struct directive){ .name = "", .args = no_args, .file = file, .line = 1 };
	struct nginx_parser parser = { .nginx = nginx,
				       .import = import,
				       .rest = text,
				       .file = file,
				       .line = 1,
				       .block = &root->base,
				       .tail = &root->base.children };
	if (parse_nginx_block(&parser, NULL))
		return &root->base;
	import->unreadable = true;
	return NULL;
}
