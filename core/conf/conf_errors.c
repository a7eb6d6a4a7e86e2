/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_errors: configuration errors and warnings, and spelling suggestions.
 */
#include "core/conf/conf_priv.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "core/base/url_userinfo.h"
#include "core/conf/conf_layers.h"

enum { MAX_WORD = 64, SWAP_ROWS = 3 };

static bool error_is_after(const struct conf_error *error, const struct conf_pos *pos)
{
	if (error->file_index != pos->file_index)
		return error->file_index > pos->file_index;
	return error->line != pos->line ? error->line > pos->line : error->column > pos->column;
}

__attribute__((format(printf, 4, 0))) static void insert_conf_error(const struct conf *conf,
								    struct conf_errors *errors,
								    const struct conf_pos *pos,
								    const char *fmt, va_list args)
{
	static const struct conf_pos whole_file;
	size_t i = errors->n;

	if (errors->n == CONF_MAX_ERRORS) {
		errors->more = true;
		return;
	}
	pos = pos ? pos : &whole_file;
	for (; i > 0 && error_is_after(&errors->at[i - 1], pos); i--)
		errors->at[i] = errors->at[i - 1];
	struct conf_error *error = &errors->at[i];
	*error = (struct conf_error){ .file_index = pos->file_index,
				      .line = pos->line,
				      .column = pos->column };
	snprintf(error->file, sizeof(error->file), "%.255s",
		 pos->file_index ? conf->files[pos->file_index]->name : conf->file);
	bool is_cut =
		vsnprintf(error->text, sizeof(error->text), fmt, args) >= (int)sizeof(error->text);
	/* Hides URL credentials, because errors have a wider audience than the file. */
	size_t len = url_userinfo_redact(error->text, strlen(error->text), is_cut);
	len = conf_shorten_paths(conf, error->text, len);
	snprintf(error->text + len, sizeof(error->text) - len, "%s",
		 pos->has_reference && errors == &conf->errors ? "; " CONF_INTERPOLATE_HINT : "");
	errors->n++;
}

void conf_report(struct conf *conf, struct conf_errors *list, struct conf_pos pos, const char *fmt,
		 ...)
{
	va_list args;

	va_start(args, fmt);
	insert_conf_error(conf, list, &pos, fmt, args);
	va_end(args);
}

/* Skips the linear search, and returns NULL, if the list is full. */
static const struct conf_pos *error_pos(const struct conf *conf, const struct conf_errors *errors,
					const void *value)
{
	return errors->n < CONF_MAX_ERRORS ? conf_pos_find(conf, value) : NULL;
}

/* Whether the value is in, or contains, a section that binding left incomplete. */
static bool in_damaged_section(const struct conf *conf, const void *value)
{
	const struct conf_pos *pos = conf->n_damaged ? conf_pos_find(conf, value) : NULL;

	for (size_t i = 0; pos && i < conf->n_damaged; i++) {
		const struct conf_pos *section = &conf->damaged[i];
		uintptr_t start = (uintptr_t)pos->at, section_start = (uintptr_t)section->at;

		if (start < section_start + section->len && section_start < start + pos->len)
			return true;
	}
	return conf->is_unbound || (conf->lacks_names && !(pos && pos->is_path));
}

void conf_error(struct conf *conf, const void *value, const char *fmt, ...)
{
	va_list args;

	MUST(conf->kind == CONF_KIND);
	if (conf->errors.more || in_damaged_section(conf, value))
		return;
	va_start(args, fmt);
	insert_conf_error(conf, &conf->errors, error_pos(conf, &conf->errors, value), fmt, args);
	va_end(args);
}

void conf_warn(struct conf *conf, const void *value, const char *fmt, ...)
{
	va_list args;

	MUST(conf->kind == CONF_KIND);
	if (conf->warnings.more || in_damaged_section(conf, value))
		return;
	va_start(args, fmt);
	insert_conf_error(conf, &conf->warnings, error_pos(conf, &conf->warnings, value), fmt,
			  args);
	va_end(args);
}

size_t conf_n_errors(const struct conf *conf)
{
	return conf->errors.n;
}

const struct conf_error *conf_error_at(const struct conf *conf, size_t i)
{
	return i < conf->errors.n ? &conf->errors.at[i] : NULL;
}

static void print_error_list(const struct conf_errors *errors, const char *word, struct buf *out)
{
	for (size_t i = 0; i < errors->n; i++) {
		const struct conf_error *error = &errors->at[i];
		if (error->line > 0)
			buf_printf(out, "%s:%u:%u: %s%s\n", error->file, error->line, error->column,
				   word, error->text);
		else
			buf_printf(out, "%s: %s%s\n", error->file, word, error->text);
	}
}

void conf_print_errors(const struct conf *conf, struct buf *out)
{
	print_error_list(&conf->errors, "", out);
	buf_printf(out, "%s: %zu error%s%s\n", conf->file, conf->errors.n,
		   conf->errors.n == 1 ? "" : "s", conf->errors.more ? ", and more" : "");
}

void conf_print_warnings(const struct conf *conf, struct buf *out)
{
	print_error_list(&conf->warnings, "warning: ", out);
	if (conf->warnings.more)
		buf_printf(out, "%s: warning: and more\n", conf->file);
}

const char *conf_quote(struct span text, char *out)
{
	enum { LAST = CONF_QUOTE_BYTES - 5 }; /* space for ..." and the NUL */
	size_t n = 0;
	size_t i = 0;

	out[n++] = '"';
	for (; i < text.len; i++) {
		uint8_t byte = text.at[i];
		bool plain = byte >= ' ' && byte != 0x7f;
		if (n + (plain ? 1 : 4) > LAST)
			break;
		if (plain)
			out[n++] = (char)byte;
		else
			n += (size_t)snprintf(out + n, 5, "\\x%02x", byte);
	}
	/* Do not cut a UTF-8 sequence. */
	while (i < text.len && n > 1 && (text.at[i] & 0xc0) == 0x80) {
		i--;
		n--;
	}
	snprintf(out + n, CONF_QUOTE_BYTES - n, "%s\"", i < text.len ? "..." : "");
	return out;
}

/* Counts the sections, exactly `depth` levels below, that have the key. */
static size_t count_key_homes(const struct conf_section *section, struct span name, unsigned depth,
			      const struct conf_section **ret_home)
{
	size_t n = 0;

	if (depth == 0 && conf_key_find(section, name)) {
		*ret_home = section;
		return 1;
	}
	for (const struct conf_key *key = section->keys; depth && key->type != CONF_TYPE_END; key++)
		n += key->section ? count_key_homes(key->section, name, depth - 1, ret_home) : 0;
	return n;
}

const struct conf_section *conf_key_home(const struct conf_section *section, struct span name)
{
	const struct conf_section *home = NULL;
	size_t n = count_key_homes(section, name, 1, &home);

	if (n == 0)
		n = count_key_homes(section, name, 2, &home);
	return n == 1 ? home : NULL;
}

/* The current row of the edit distance matrix, and the two before it. */
struct edit_matrix {
	const char *a, *b;
	unsigned rows[SWAP_ROWS][MAX_WORD + 1];
};

static unsigned distance_cell(const struct edit_matrix *d, size_t i, size_t j)
{
	const unsigned *row = d->rows[i % SWAP_ROWS];
	const unsigned *above = d->rows[(i - 1) % SWAP_ROWS];
	unsigned change = tolower(d->a[i - 1]) == tolower(d->b[j - 1]) ? 0 : 1;
	unsigned best = above[j - 1] + change;

	if (above[j] + 1 < best)
		best = above[j] + 1;
	if (row[j - 1] + 1 < best)
		best = row[j - 1] + 1;
	if (i > 1 && j > 1 && d->a[i - 1] == d->b[j - 2] && d->a[i - 2] == d->b[j - 1]) {
		unsigned swap = d->rows[(i + 1) % SWAP_ROWS][j - 2] + 1;
		best = swap < best ? swap : best;
	}
	return best;
}

/* The edit distance, counting a transposition as one edit. UINT_MAX for long words. */
static unsigned conf_distance(const char *a, const char *b)
{
	struct edit_matrix d = { .a = a, .b = b };
	size_t a_len = strlen(a);
	size_t b_len = strlen(b);

	if (a_len > MAX_WORD || b_len > MAX_WORD)
		return UINT_MAX;
	for (size_t j = 0; j <= b_len; j++)
		d.rows[0][j] = (unsigned)j;
	for (size_t i = 1; i <= a_len; i++) {
		d.rows[i % SWAP_ROWS][0] = (unsigned)i;
		for (size_t j = 1; j <= b_len; j++)
			d.rows[i % SWAP_ROWS][j] = distance_cell(&d, i, j);
	}
	return d.rows[a_len % SWAP_ROWS][b_len];
}

/* The largest distance at which a word still counts as misspelt. */
static unsigned conf_max_distance(const char *word)
{
	size_t len = strlen(word);

	return len < 3 ? 1 : len < 6 ? 2 : 3;
}

const char *conf_nearest(const char *word, const char *const *words, size_t n_words)
{
	unsigned best = conf_max_distance(word) + 1;
	const char *nearest = NULL;

	for (size_t i = 0; i < n_words; i++) {
		unsigned distance = words[i] ? conf_distance(word, words[i]) : UINT_MAX;
		bool wins_tie = nearest && distance == best &&
				span_starts(span_str(words[i]), span_str(word)) &&
				!span_starts(span_str(nearest), span_str(word));

		/* With as many edits as letters, nothing of the word would remain. */
		if ((distance < best || wins_tie) && distance < strlen(words[i])) {
			best = distance;
			nearest = words[i];
		}
	}
	return nearest;
}
