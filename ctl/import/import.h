/* SPDX-License-Identifier: Apache-2.0
 *
 * import: the state of one import, with its memory and work limits, and the interface of an
 * importer.
 *
 * Exhausted memory and exceeded limits are sticky: they set `exhausted`, and the functions return
 * empty results, so that only loops and the final caller need to check. One thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/json.h"

enum {
	IMPORT_MAX_SOURCE_BYTES = 16 << 20, /* of all files together */
	IMPORT_MAX_FILES = 10000,
	IMPORT_MAX_DEPTH = 32, /* of blocks and included files together */
	IMPORT_MAX_WORD_BYTES = 64 << 10,
	IMPORT_MAX_ROUTES = 50000,
	IMPORT_MAX_STEPS = 20000000,
	IMPORT_MAX_MEMORY_BYTES = 256 << 20, /* for directives and strings */
	IMPORT_MAX_OUTPUT_BYTES = 8 << 20,   /* as for any configuration file */
};

struct directive {
	const char *name;
	const char **args; /* without the name; ends with NULL */
	size_t n_args;
	const char *file; /* as shown in messages */
	unsigned line;
	struct directive *parent, *children, *next;
	bool is_block;
};

enum finding_kind {
	FINDING_IGNORED, /* the directive has no effect on what clients and origins see */
	FINDING_WARNING, /* it is translated, with a difference that the message states */
	FINDING_ERROR,   /* it is not translated */
};

struct import {
	struct arena arena;
	const char *directory; /* absolute; for relative paths. NULL: no file is ever opened */
	const char
		*file_directory; /* of the imported file, if --prefix gives `directory`; or NULL */
	size_t n_source_bytes, n_files, n_steps;
	json_t *config;   /* the root of edge.yaml */
	json_t *findings; /* a message's text maps to its enum finding_kind */
	json_t *names;    /* index for import_config_add_named() */
	size_t n_errors;
	bool unreadable; /* a syntax error: there is no result, even a partial one */
	bool exhausted;
	bool has_warned_of_forwarded_for;
};

/* One source format. */
struct importer {
	const char *name;
	/* Reads `text` (see import_source_read()) and fills import->config. */
	void (*translate)(struct import *import, const char *file, struct span text);
	/* Prints the import reference's rows with import_print_row(). FINDING_WARNING: translated.
	 */
	void (*print_directives)(struct buf *out, enum finding_kind kind);
};
extern const struct importer nginx_importer, haproxy_importer;

void import_init(struct import *import, const char *directory);
void import_fini(struct import *import);
/* Counts units of work. False once a limit is exceeded: stop looping and recursing. */
bool import_step(struct import *import, size_t n);

/* Zeroed memory, or NULL. */
void *import_alloc(struct import *import, size_t len);
/* These never return NULL. The text lives as long as the import. */
__attribute__((format(printf, 2, 3))) const char *import_printf(struct import *import,
								const char *fmt, ...);
const char *import_copy(struct import *import, struct span text);
const char *import_absolute_path(struct import *import, const char *path);
/* Whether `word` is in a list of words that single spaces separate, in any case. */
bool word_list_has(const char *list, const char *word);
/* One row of the import reference. Commas separate `names` if there is one, and otherwise spaces.
 */
void import_print_row(struct buf *out, const char *names, const char *text);
