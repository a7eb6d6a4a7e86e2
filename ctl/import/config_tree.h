/* SPDX-License-Identifier: Apache-2.0
 *
 * config_tree: a configuration as a tree of jansson values, and its YAML text. Every scalar
 * is a string, as it appears in the file. A `path` is keys joined by dots, and missing mappings on
 * the way are created. All functions accept a NULL node.
 */
#pragma once

#include "ctl/import/import.h"

/* The key of a mapping's "FILE:LINE". It is printed as a comment, and is never a user's word. */
#define TREE_SOURCE "\001"

json_t *tree_get(const json_t *node, const char *path);      /* borrowed; NULL: absent */
const char *tree_text(const json_t *node, const char *path); /* "": absent, or not a scalar */
/* These take `value`, and return it borrowed. A NULL value changes nothing. */
json_t *tree_set(json_t *node, const char *path, json_t *value);
json_t *tree_append(json_t *node, const char *path, json_t *value);
/* A NULL text changes nothing. */
void tree_set_text(json_t *node, const char *path, const char *text);
void tree_append_text(json_t *node, const char *path, const char *text); /* unless it is listed */
/* Sets a key that may contain dots, such as a header name, in the mapping at `path`. */
void tree_set_entry(json_t *node, const char *path, const char *key, const char *text);
/* A new mapping, from pairs of a path and a text. */
#define TREE_OF(...) tree_of((const char *const[]){ __VA_ARGS__, NULL })
json_t *tree_of(const char *const *pairs);

/* A change to a header, for tree_add_header_rule(). */
struct tree_header_rule {
	const char *op; /* "remove", "set", "append" or "add" */
	const char *name, *value;
	const char *source; /* "origin", "edge", or NULL for any response */
	bool skips_errors;
};
/* Adds the rule after all others in `key`, which is "request_headers" or "response_headers". */
void tree_add_header_rule(json_t *node, const char *key, struct tree_header_rule rule);

/* The value as YAML on one line, without comments. Equal values have equal text. */
const char *tree_flow(struct import *import, json_t *value);
/* Appends import->config as YAML. If `sources` is not NULL, it receives for each line the source of
 * the enclosing item, or null. */
void tree_print(struct import *import, struct buf *out, json_t *sources);
