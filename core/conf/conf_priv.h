/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_priv: the document, and the functions shared by scalar parsing, binding and error reporting.
 */
#pragma once

#include "core/conf/conf.h"
#include "core/conf/conf_yaml.h"

#define CONF_KIND OBJ_KIND('c', 'o', 'n', 'f')

/* The prefix of the placeholder that conf_to_json() writes for a secret. */
#define CONF_HIDDEN "(hidden secret "

enum {
	CONF_MAX_BYTES = 8 << 20,
	CONF_MAX_BOUND_BYTES = 96 << 20, /* of the text and the structs that it is bound to */
	CONF_MAX_DEPTH = 32,
	CONF_MAX_KEYS = 256, /* of one section's table */
	CONF_QUOTE_BYTES = 64,
};

/* The position in the file of the value bound at [at, at + len). */
struct conf_pos {
	const uint8_t *at;
	size_t len;
	unsigned line, column;
	bool is_path;
};

struct conf_path {
	struct conf_path *next;
	const char *path;
};

struct conf_errors {
	struct conf_error at[CONF_MAX_ERRORS]; /* sorted by position */
	size_t n;
	bool more; /* further errors were dropped */
};

struct conf {
	uint32_t kind;
	struct arena arena;
	void *root;                         /* the bound struct */
	const struct conf_section *section; /* the root's table */
	struct span text;                   /* the source, in the arena */
	char *dir;                          /* of the file, absolute; paths are relative to it */
	char file[sizeof(((struct conf_error *)NULL)->file)];
	struct conf_errors errors, warnings;
	struct conf_pos *positions; /* owned; inner after outer */
	size_t n_positions, cap_positions;
	struct conf_path *paths; /* all bound paths */
	bool no_memory;          /* sticky: reading ends with -ENOMEM */
	bool skips_unknown_keys;
	bool is_unbound;  /* nothing is bound, so later findings would mislead */
	bool lacks_names; /* a referenced name may be missing: only findings about paths count */
	struct conf_pos damaged[CONF_MAX_ERRORS]; /* sections with an error from binding */
	size_t n_damaged;
	/* While binding: */
	yaml_document_t *document;
	unsigned depth;
	struct conf_pos current; /* the innermost section */
	bool is_too_large;
};

/* conf.c */
/* As conf_read_text(), but unknown keys are skipped: a later release may have written the text. */
int conf_read_saved(struct span text, const char *name, const struct conf_section *section,
		    struct conf **ret_conf, void **ret_root);

/* conf_errors.c */
__attribute__((format(printf, 4, 5))) void conf_error_add(struct conf *conf, unsigned line,
							  unsigned column, const char *fmt, ...);
void conf_pos_add(struct conf *conf, const void *at, size_t len, yaml_mark_t mark);
/* Writes `text` quoted, shortened and escaped to `out` (CONF_QUOTE_BYTES), and returns `out`. */
const char *conf_quote(struct span text, char *out);

/* conf_scalar.c */
/* Parses `text` as `type` (for a list, the item's type), and stores it at `at`. False: invalid. The
 * range is not checked. */
bool conf_scalar_parse(struct conf *conf, const struct conf_key *key, enum conf_type type,
		       struct span text, void *at);
bool conf_scalar_in_range(const struct conf_key *key, enum conf_type type, const void *at);
size_t conf_scalar_size(enum conf_type type);
/* Describes the type for an error message: "a duration such as 30s". Not for CHOICE. */
const char *conf_type_example(enum conf_type type);
/* The type's name in the reference: "duration". */
const char *conf_type_name(enum conf_type type);
/* "72h", "64KiB", "3": a value as it would be written in the file. */
void conf_number_print(enum conf_type type, double value, struct buf *out);
/* "1s to 10m"; nothing without a range. */
void conf_range_print(const struct conf_key *key, enum conf_type type, struct buf *out);

/* -1, 2.5, 1e3: a number as JSON writes it. */
bool conf_parse_number(struct span text, double *ret_value);

/* conf_units.c */
/* A duration in ms or a size in bytes, in the largest unit that divides it. Durations under a
 * week are printed in hours, not days. */
void conf_quantity_print(enum conf_type type, uint64_t value, struct buf *out);

/* conf_bind.c */
/* The key that takes a value which is written without keys: the one named "", or the `address` of
 * a section that requires nothing else. NULL: the node must be a mapping. */
const struct conf_key *conf_direct_key(const struct conf_section *section, const yaml_node_t *node);
static inline struct span conf_node_text(const yaml_node_t *node)
{
	return span_of(node->data.scalar.value, node->data.scalar.length);
}
void conf_bind_defaults(struct conf *conf, const struct conf_section *section, void *at);
/* Binds the document to the root struct, whose defaults must already be set. */
void conf_bind_document(struct conf *conf, yaml_document_t *document,
			const struct conf_section *section, void *root);
