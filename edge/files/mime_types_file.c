/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types_file: both formats have the same words. An entry ends at a semicolon if the file has
 * any punctuation outside comments and quotes, and otherwise at the end of its line.
 */
#include "edge/files/mime_types_file.h"

#include <stdio.h>

#include "core/base/error.h"
#include "edge/http/http_char.h"

/* Other tokens are their own character: `;`, `{`, `}` and the newline. */
enum { MIME_END = 0, MIME_WORD = 'w', MIME_INVALID = '?' };

struct mime_lexer {
	struct span rest, word;
	unsigned line; /* of the latest token, unless that is a newline */
	bool is_nginx;
};

static bool mime_is_one_of(uint8_t c, const char *set)
{
	return c && strchr(set, c);
}

static void mime_skip_blanks(struct mime_lexer *lexer)
{
	while (lexer->rest.len) {
		uint8_t c = lexer->rest.at[0];

		if (c != '#' && !mime_is_one_of(c, lexer->is_nginx ? " \t\r\n" : " \t\r"))
			return;
		lexer->line += c == '\n';
		lexer->rest = span_from(lexer->rest, c == '#' ? span_find(lexer->rest, '\n') : 1);
	}
}

static int mime_next_token(struct mime_lexer *lexer)
{
	mime_skip_blanks(lexer);
	struct span rest = lexer->rest;

	lexer->word = span_first(rest, 1);
	if (rest.len == 0)
		return MIME_END;
	const char first[] = { (char)rest.at[0], 0 };
	bool is_quoted = mime_is_one_of(rest.at[0], "\"'");
	size_t end = is_quoted;

	if (mime_is_one_of(rest.at[0], ";{}\n")) {
		lexer->line += rest.at[0] == '\n';
		lexer->rest = span_from(rest, 1);
		return rest.at[0];
	}
	for (; end < rest.len && !mime_is_one_of(rest.at[end], is_quoted ? first : " \t\r\n;{}");
	     end++) {
		if (rest.at[end] < ' ' || rest.at[end] == 0x7f)
			return MIME_INVALID;
	}
	lexer->word = span_from(span_first(rest, end), is_quoted);
	lexer->rest = span_from(rest, end + is_quoted);
	return lexer->word.len && (!is_quoted || end < rest.len) ? MIME_WORD : MIME_INVALID;
}

static bool mime_has_punctuation(struct mime_lexer lexer)
{
	int token;

	do
		token = mime_next_token(&lexer);
	while (token == MIME_WORD || token == '\n');
	return token != MIME_END && token != MIME_INVALID;
}

/* RFC 9110 8.3.1. The parameters are not examined. */
static bool mime_type_is_valid(struct span type)
{
	struct span name = span_trim(span_first(type, span_find(type, ';')));
	size_t slash = span_find(name, '/');

	return name.at == type.at && http_is_token(span_first(name, slash)) &&
	       http_is_token(span_from(name, slash + 1));
}

static int mime_expected(const struct mime_lexer *lexer, int token, const char *what, char *reterr)
{
	struct span found = token == MIME_END ? SPAN_LIT("the end of the file")
			    : token == MIME_INVALID
				    ? SPAN_LIT("a control character or a stray quote")
				    : span_first(lexer->word, 60);
	const char *quote = token == MIME_END || token == MIME_INVALID ? "" : "\"";

	snprintf(reterr, MIME_FILE_ERROR_BYTES, "line %u: expected %s, found %s%.*s%s", lexer->line,
		 what, quote, SPAN_FMT(found), quote);
	return err_new(-EINVAL);
}

/* The latest word is the entry's type. */
static int mime_parse_entry(struct mime_lexer *lexer, mime_file_fn fn, void *arg, char *reterr)
{
	const struct span type = lexer->word;
	int token;

	while ((token = mime_next_token(lexer)) == MIME_WORD &&
	       span_find(lexer->word, '/') == lexer->word.len) {
		int r = fn(span_from(lexer->word, lexer->word.at[0] == '.' && lexer->word.len > 1),
			   type, arg);

		if (r < 0)
			return err_pass(r);
	}
	if (lexer->is_nginx ? token == ';' : token == '\n' || token == MIME_END)
		return 0;
	return mime_expected(lexer, token,
			     lexer->is_nginx ? "an extension or \";\"" : "an extension", reterr);
}

int mime_file_parse(struct span text, mime_file_fn fn, void *arg, char *reterr)
{
	struct mime_lexer lexer = { .rest = span_skip_bom(text), .line = 1 };
	bool in_block = false;
	int token, r = 0;

	lexer.is_nginx = mime_has_punctuation(lexer);
	while (r == 0 && (token = mime_next_token(&lexer)) != MIME_END) {
		if (token == MIME_WORD && mime_type_is_valid(lexer.word)) {
			r = mime_parse_entry(&lexer, fn, arg, reterr);
		} else if (token == MIME_WORD && !in_block && lexer.is_nginx &&
			   span_eq(lexer.word, SPAN_LIT("types"))) {
			in_block = (token = mime_next_token(&lexer)) == '{';
			r = in_block ? 0 : mime_expected(&lexer, token, "\"{\"", reterr);
		} else if (token == '}' && in_block) {
			in_block = false;
		} else if (token != '\n') {
			r = mime_expected(&lexer, token, "a MIME type such as text/html", reterr);
		}
	}
	return r == 0 && in_block ? mime_expected(&lexer, MIME_END, "\"}\"", reterr) : err_pass(r);
}
