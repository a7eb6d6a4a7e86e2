/* SPDX-License-Identifier: Apache-2.0
 *
 * prefix_tree: maps IP prefixes to small integers, by longest-prefix match.
 *
 * The binary trie is built from the leaves up. Joining two leaves of equal value gives one leaf, so
 * the finished tree is disjoint and minimal. A leaf's depth is then the shortest prefix around the
 * client with a single value: the ECS scope. Built by one thread, then read by any.
 */
#pragma once

#include "core/base/span.h"

struct prefix_tree;

/* `max_nodes` limits the memory, at 8 bytes per node. Errors: -ENOMEM. */
int prefix_tree_new(size_t max_nodes, struct prefix_tree **ret_tree);
void prefix_tree_free(struct prefix_tree *tree); /* NULL is fine */

/* A subtree under construction: a leaf or an inner node. */
typedef struct {
	uint32_t ref;
} prefix_part;

enum { PREFIX_TREE_MAX_VALUE = 0x7ffffffe, PREFIX_TREE_NONE = 0x7fffffff };

prefix_part prefix_tree_leaf(uint32_t value); /* PREFIX_TREE_NONE: no value */
/* `zero` and `one` are the subtrees for the next bit. Errors: -ENOMEM, -ENOBUFS (max_nodes). */
int prefix_tree_join(struct prefix_tree *tree, prefix_part zero, prefix_part one,
		     prefix_part *ret_part);

/* Maps a leaf's value to its new value. */
struct prefix_mapper {
	uint32_t (*fn)(uint32_t value, void *arg);
	void *arg;
};
/* Copies a finished tree as a subtree of this one. Errors: as for prefix_tree_join(). */
int prefix_tree_copy(struct prefix_tree *tree, const struct prefix_tree *from,
		     struct prefix_mapper mapper, prefix_part *ret_part);
/* Maps all leaves inside the prefix `key`/`bits`. `root` must not contain a subtree twice. */
int prefix_tree_update(struct prefix_tree *tree, prefix_part *root, const uint8_t *key,
		       unsigned bits, struct prefix_mapper mapper);

/* Sets the root. The tree is then read-only. Errors: -ENOMEM. */
int prefix_tree_finish(struct prefix_tree *tree, prefix_part root);

struct prefix_match {
	uint32_t value; /* or PREFIX_TREE_NONE */
	uint8_t depth;  /* the prefix length of the matching leaf */
};
/* `key` has key_bits / 8 bytes; a tree is never deeper than its keys. */
struct prefix_match prefix_tree_match(const struct prefix_tree *tree, const uint8_t *key,
				      unsigned key_bits);
size_t prefix_tree_n_nodes(const struct prefix_tree *tree);
