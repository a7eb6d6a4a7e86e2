/* SPDX-License-Identifier: Apache-2.0
 *
 * prefix_tree: nodes are stored in one array, in the order of joining. A reference with its high
 * bit set is a leaf and holds its value. A jump table over the first 16 bits (8 in a small tree)
 * replaces the top of every walk, and its cache misses, with one load.
 */
#include "core/base/prefix_tree.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum { JUMP_BITS = 16, SMALL_JUMP_BITS = 8, SMALL_NODES = 2048, FIRST_NODES = 64, MAX_BITS = 128 };
#define LEAF 0x80000000u

struct prefix_node {
	uint32_t child[2];
};

struct jump {
	uint32_t ref;
	uint8_t depth; /* of ref; less than jump_bits for a shallower leaf */
};

struct prefix_tree {
	uint32_t kind;
	struct prefix_node *nodes; /* owned */
	size_t n_nodes, cap, max_nodes;
	struct jump *jumps; /* owned; NULL until finished */
	unsigned jump_bits;
	uint32_t root; /* when finished */
};

#define TREE_KIND OBJ_KIND('p', 't', 'r', 'e')

int prefix_tree_new(size_t max_nodes, struct prefix_tree **ret_tree)
{
	struct prefix_tree *tree = OBJ_NEW(struct prefix_tree, TREE_KIND);

	if (!tree)
		return err_new(-ENOMEM);
	tree->max_nodes = MIN(max_nodes, (size_t)LEAF - 1);
	*ret_tree = tree;
	return 0;
}

void prefix_tree_free(struct prefix_tree *tree)
{
	if (!tree)
		return;
	free(tree->nodes);
	free(tree->jumps);
	OBJ_FREE(tree);
}

prefix_part prefix_tree_leaf(uint32_t value)
{
	MUST(value <= PREFIX_TREE_NONE);
	return (prefix_part){ LEAF | value };
}

static int prefix_tree_grow(struct prefix_tree *tree)
{
	if (tree->n_nodes < tree->cap)
		return 0;
	if (tree->n_nodes >= tree->max_nodes)
		return err_new(-ENOBUFS);
	size_t cap = MIN(tree->cap ? tree->cap * 2 : FIRST_NODES, tree->max_nodes);
	struct prefix_node *nodes = reallocarray(tree->nodes, cap, sizeof(*nodes));
	if (!nodes)
		return err_new(-ENOMEM);
	tree->nodes = nodes;
	tree->cap = cap;
	return 0;
}

int prefix_tree_join(struct prefix_tree *tree, prefix_part zero, prefix_part one,
		     prefix_part *ret_part)
{
	MUST(!tree->jumps);
	if ((zero.ref & LEAF) && zero.ref == one.ref) {
		*ret_part = zero;
		return 0;
	}
	int r = prefix_tree_grow(tree);
	if (r < 0)
		return err_pass(r);
	tree->nodes[tree->n_nodes] = (struct prefix_node){ { zero.ref, one.ref } };
	*ret_part = (prefix_part){ (uint32_t)tree->n_nodes++ };
	return 0;
}

static unsigned bit_of(const uint8_t *key, unsigned depth)
{
	return key[depth / 8] >> (7 - depth % 8) & 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): no deeper than a key is long */
static int map_subtree(struct prefix_tree *tree, const struct prefix_tree *from,
		       const struct prefix_mapper *mapper, prefix_part *part)
{
	if (part->ref & LEAF) {
		*part = prefix_tree_leaf(mapper->fn(part->ref & ~LEAF, mapper->arg));
		return 0;
	}
	prefix_part zero = { from->nodes[part->ref].child[0] };
	prefix_part one = { from->nodes[part->ref].child[1] };
	int r = map_subtree(tree, from, mapper, &zero);
	if (r == 0)
		r = map_subtree(tree, from, mapper, &one);
	return r == 0 ? prefix_tree_join(tree, zero, one, part) : r;
}

int prefix_tree_copy(struct prefix_tree *tree, const struct prefix_tree *from,
		     struct prefix_mapper mapper, prefix_part *ret_part)
{
	MUST(from->jumps);
	ret_part->ref = from->root;
	return err_pass(map_subtree(tree, from, &mapper, ret_part));
}

/* Makes `part` the child `bit` of `above`, and then sets `part` to the resulting subtree. */
static int replace_child(struct prefix_tree *tree, uint32_t above, unsigned bit, prefix_part *part)
{
	if (above & LEAF) {
		const prefix_part other = { above };
		return prefix_tree_join(tree, bit ? other : *part, bit ? *part : other, part);
	}
	tree->nodes[above].child[bit] = part->ref;
	if (tree->nodes[above].child[!bit] != part->ref)
		part->ref = above;
	return 0;
}

int prefix_tree_update(struct prefix_tree *tree, prefix_part *root, const uint8_t *key,
		       unsigned bits, struct prefix_mapper mapper)
{
	uint32_t path[MAX_BITS];
	prefix_part part = *root;

	MUST(bits <= MAX_BITS && !tree->jumps);
	for (unsigned depth = 0; depth < bits; depth++) {
		path[depth] = part.ref;
		if (!(part.ref & LEAF))
			part.ref = tree->nodes[part.ref].child[bit_of(key, depth)];
	}
	int r = map_subtree(tree, tree, &mapper, &part);
	while (r == 0 && bits-- > 0)
		r = replace_child(tree, path[bits], bit_of(key, bits), &part);
	if (r == 0)
		*root = part;
	return err_pass(r);
}

/* Follows at most jump_bits of `bits`, the highest first. */
static struct jump walk_jump(const struct prefix_tree *tree, uint32_t ref, unsigned bits)
{
	struct jump jump = { .ref = ref };

	while (jump.depth < tree->jump_bits && !(jump.ref & LEAF)) {
		unsigned bit = bits >> (tree->jump_bits - 1 - jump.depth) & 1;
		jump.ref = tree->nodes[jump.ref].child[bit];
		jump.depth++;
	}
	return jump;
}

int prefix_tree_finish(struct prefix_tree *tree, prefix_part root)
{
	MUST(!tree->jumps);
	tree->jump_bits = tree->n_nodes < SMALL_NODES ? SMALL_JUMP_BITS : JUMP_BITS;
	tree->jumps = calloc(1u << tree->jump_bits, sizeof(*tree->jumps));
	if (!tree->jumps)
		return err_new(-ENOMEM);
	tree->root = root.ref;
	for (unsigned i = 0; i < 1u << tree->jump_bits;) {
		const struct jump jump = walk_jump(tree, root.ref, i);

		for (unsigned n = 1u << (tree->jump_bits - jump.depth); n > 0; n--)
			tree->jumps[i++] = jump;
	}
	return 0;
}

struct prefix_match prefix_tree_match(const struct prefix_tree *tree, const uint8_t *key,
				      unsigned key_bits)
{
	struct jump at = tree->jumps[(key[0] << 8 | key[1]) >> (JUMP_BITS - tree->jump_bits)];

	while (!(at.ref & LEAF)) {
		MUST(at.depth < key_bits);
		at.ref = tree->nodes[at.ref].child[bit_of(key, at.depth)];
		at.depth++;
	}
	return (struct prefix_match){ .value = at.ref & ~LEAF, .depth = at.depth };
}

size_t prefix_tree_n_nodes(const struct prefix_tree *tree)
{
	return tree->n_nodes;
}
