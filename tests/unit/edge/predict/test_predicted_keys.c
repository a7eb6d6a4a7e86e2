/* SPDX-License-Identifier: Apache-2.0
 *
 * Every key of the edge's and the GTM's schema is either evaluated by the prediction, or reported
 * as not evaluated.
 */
#include <fnmatch.h>
#include <stdio.h>

#include "core/conf/conf_changed_keys.h"
#include "core/conf/conf_diff.h"
#include "edge/predict/predict.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/predict/dns_settings.h"
#include "tests/unit/edge/edge_test.h"

struct schema_walk {
	const struct conf_section *root;
	const char *const *patterns;
	const struct conf_key *path[16];
	unsigned n_evaluated, n_listed;
	json_t *words; /* the names in the evaluated keys */
};

/* A configuration that sets only the key at the end of the path. */
static json_t *tree_with(const struct conf_key *const *path, size_t n, const char *text)
{
	if (n == 0)
		return json_string(text);
	json_t *value = tree_with(path + 1, n - 1, text);

	if (path[0]->type == CONF_TYPE_LIST)
		value = json_pack("[o]", value);
	if (path[0]->type == CONF_TYPE_MAP)
		value = json_pack("{s:o}", "entry.with.dots", value);
	return path[0]->name[0] ? json_pack("{s:o}", path[0]->name, value) : value;
}

static bool is_evaluated(const struct schema_walk *walk, const char *bare)
{
	for (const char *const *pattern = walk->patterns; *pattern; pattern++) {
		if (fnmatch(*pattern, bare, FNM_EXTMATCH) == 0)
			return true;
	}
	return false;
}

static void check_key(struct schema_walk *walk, size_t depth, const char *shown)
{
	json_t *trees[] = { json_object(), tree_with(walk->path, depth, "a"),
			    tree_with(walk->path, depth, "b"), json_object() };
	char bare[256] = "";

	for (size_t n = 0; *shown && shown[n]; n++) {
		if (!strchr("[]", shown[n]))
			bare[strlen(bare)] = shown[n];
	}
	bool evaluated = is_evaluated(walk, bare);
	for (size_t i = 0; i < 3; i++) { /* added, altered and removed */
		CLEANUP(json_drop) json_t *changes = conf_diff(trees[i], trees[i + 1]);
		CLEANUP(json_drop)
		json_t *keys = conf_changed_keys_except(walk->root, changes, walk->patterns);
		CLEANUP(json_drop) json_t *expected = json_pack("[s*]", evaluated ? NULL : shown);

		if (!json_equal(keys, expected))
			fail_msg("%s: %s", shown, json_dumps(keys, 0));
	}
	for (size_t i = 0; i < ARRAY_LEN(trees); i++)
		json_decref(trees[i]);
	walk->n_evaluated += evaluated;
	walk->n_listed += !evaluated;
	for (struct span rest = span_str(bare), word; evaluated && span_cut(&rest, '.', &word);)
		json_object_setn_new(walk->words, (const char *)word.at, word.len, json_true());
}

static void walk_section(struct schema_walk *walk, const struct conf_section *section, size_t depth,
			 const char *prefix)
{
	for (const struct conf_key *key = section->keys; key->type != CONF_TYPE_END; key++) {
		char shown[256];

		snprintf(shown, sizeof(shown), "%s%s%s%s", prefix, depth && key->name[0] ? "." : "",
			 key->name,
			 key->type == CONF_TYPE_LIST && key->section && key->name[0] ? "[]" : "");
		walk->path[depth] = key;
		if (key->section)
			walk_section(walk, key->section, depth + 1, shown);
		else
			check_key(walk, depth + 1, shown);
	}
}

static void check_schema(const struct conf_section *root, const char *const *patterns)
{
	CLEANUP(json_drop) json_t *words = json_object();
	struct schema_walk walk = { .root = root, .patterns = patterns, .words = words };

	walk_section(&walk, root, 0, "");
	assert_true(walk.n_evaluated > 20 && walk.n_listed > 150);
	/* A pattern has only names that exist, and no wildcard that a later key could match. */
	for (; *patterns; patterns++) {
		for (const char *at = *patterns; *at;) {
			size_t len = strcspn(at, ".|()@?");

			if (len ? !json_object_getn(words, at, len) : *at == '?' && at[1] != '(')
				fail_msg("%s: %.*s", *patterns, (int)len, at);
			at += len ?: 1;
		}
	}
}

static void each_key_is_evaluated_or_listed(void **state)
{
	(void)state;
	check_schema(&edge_section, edge_predicted_keys);
	check_schema(&gtm_section, dns_predicted_keys);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(each_key_is_evaluated_or_listed) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
