/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/map: which entry a text finds, and what is kept of it.
 */
#include "tests/unit/edge/route/facts_sample.h"

#include "edge/http/edge_metrics_list.h"
#include "edge/log/variables.h"
#include "edge/route/map.h"

static struct map_entry_conf exact[] = { { "/a", "exact" } };
static struct map_entry_conf wildcards[] = { { "*.example.com", "below" },
					     { "*.b.example.com", "deeper" } };
static struct map_entry_conf prefixes[] = { { "/a", "a" }, { "/abc", "abc" }, { "/ax", "ax" } };
static struct map_entry_conf regexes[] = { { "^/r[0-9]+$", "number" },
					   { "^/r", "any" },
					   { "^$", "empty" } };
static const struct map_conf confs[] = {
	{ .name = "kind",
	  .from = "$path",
	  .exact = exact,
	  .wildcards = wildcards,
	  .prefixes = prefixes,
	  .regexes = regexes,
	  .n_exact = ARRAY_LEN(exact),
	  .n_wildcards = ARRAY_LEN(wildcards),
	  .n_prefixes = ARRAY_LEN(prefixes),
	  .n_regexes = ARRAY_LEN(regexes),
	  .otherwise = "\"none\"" },
	{ .name = "second", .from = "/$map_kind", .prefixes = prefixes, .n_prefixes = 1 },
};

struct stage {
	struct facts_sample sample;
	struct metric_block *metrics;
	struct map_set *set;
	struct regex_scratch *scratch;
	struct arena arena;
	struct map_view view;
};

static void stage_open(struct stage *stage)
{
	const void *place = NULL;
	char reterr[REGEX_ERROR_BYTES] = "";

	*stage = (struct stage){ 0 };
	facts_sample_make(&stage->sample);
	assert_int_equal(edge_metrics_new(&stage->metrics), 0);
	assert_int_equal(map_set_new(confs, ARRAY_LEN(confs), &stage->set, &place, reterr), 0);
	assert_int_equal(regex_scratch_new(REGEX_MAX_STEPS, &stage->scratch), 0);
	arena_init(&stage->arena, 1 << 20);
	stage->view = map_view_of(stage->set, stage->scratch, stage->metrics, &stage->arena);
	stage->sample.facts.maps = &stage->view.maps;
}

static void stage_close(struct stage *stage)
{
	map_set_free(stage->set);
	regex_scratch_free(stage->scratch);
	arena_fini(&stage->arena);
	metric_block_free(stage->metrics);
	metrics_reset();
	facts_sample_drop(&stage->sample);
}

/* What the template says for this path. */
static void check(struct stage *stage, const char *path, const char *text, const char *expected)
{
	struct var_template *template;
	char reterr[160];

	stage->sample.request.path = span_str(path);
	assert_int_equal(var_compile(edge_vars, span_str(text), &template, reterr), 0);
	struct span got = var_expand(template, &stage->sample.facts, &stage->arena);
	if (!span_eq(got, span_str(expected)))
		fail_msg("%s: \"%.*s\", not \"%s\"", path, SPAN_FMT(got), expected);
	var_free(template);
}

static void the_most_exact_entry_wins(void **state)
{
	static const struct {
		const char *path, *value;
	} rows[] = {
		{ "/a", "exact" },
		{ "", "empty" },
		{ "/ab", "a" },
		{ "/abcd", "abc" },
		{ "/axe", "ax" },
		{ "/A", "\"none\"" },
		{ "x.example.com", "below" },
		{ "x.y.b.example.com", "deeper" },
		{ "b.example.com", "below" },
		{ ".example.com", "\"none\"" },
		{ "example.com", "\"none\"" },
		{ "/r12", "number" },
		{ "/r12x", "any" },
		{ "/", "\"none\"" },
	};
	struct stage stage;

	(void)state;
	stage_open(&stage);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		check(&stage, rows[i].path, "$map_kind", rows[i].value);
	stage_close(&stage);
}

static void what_it_is_made_of_may_change_on_the_way(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	check(&stage, "/r1", "$map_kind$map_kind", "numbernumber");
	check(&stage, "/rx", "$map_kind", "any");
	stage.view.arena = NULL; /* of a connection that has none */
	stage.view.found = NULL;
	check(&stage, "/r1", "$map_kind", "number");
	stage_close(&stage);
}

static void a_map_may_be_made_of_another_and_of_what_a_log_would_hide(void **state)
{
	static const char *secrets[] = { "b" };
	const struct redact_conf conf = { .names = { .words = secrets, .n_words = 1 } };
	struct redact scrub = redact_of(&conf);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	check(&stage, "/ab", "$map_second", "a");
	check(&stage, "/x", "$map_second-$map_nosuch", "-");
	stage.sample.facts.redact = &scrub;
	stage.sample.facts.escape = VALUE_ESCAPE_JSON;
	check(&stage, "/x", "$map_kind", "\\\"none\\\"");
	stage_close(&stage);
}

static void wrong_expression_has_its_place(void **state)
{
	static struct map_entry_conf wrong[] = { { "a", "1" }, { "(", "2" } };
	const struct map_conf conf = {
		.name = "x", .from = "$path", .regexes = wrong, .n_regexes = 2
	};
	const void *place = NULL;
	char reterr[REGEX_ERROR_BYTES] = "";
	struct map_set *set;

	(void)state;
	assert_int_equal(map_set_new(&conf, 1, &set, &place, reterr), -EINVAL);
	assert_ptr_equal(place, &wrong[1].value);
	assert_string_not_equal(reterr, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_most_exact_entry_wins),
		cmocka_unit_test(what_it_is_made_of_may_change_on_the_way),
		cmocka_unit_test(a_map_may_be_made_of_another_and_of_what_a_log_would_hide),
		cmocka_unit_test(wrong_expression_has_its_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
