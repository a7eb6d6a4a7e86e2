/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_plan: every probe is either local, or gossiped in a form that every release can run.
 */
#include "gtm/conf/probe_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

struct shares {
	size_t n_local, n_gossiped, n_requests;
};

static void count_local(const struct reach_target *target, void *n)
{
	*(size_t *)n += target->local_key != 0;
}

static void count_gossiped(const struct reach_target *target, void *n)
{
	*(size_t *)n += target->endpoints != NULL;
}

static void count_request(const struct probe_request *request, void *arg)
{
	struct shares *shares = arg;

	shares->n_requests++;
	assert_int_equal(request->n_statuses, 1);
	assert_string_equal(request->statuses[0], "200-399");
}

/* `n` names, each with the `keys`, one address in region a, and the endpoint `other` in b. A
 * service of edges comes last, and must always be gossiped. */
static struct shares shares_of(size_t n, const char *keys, const char *other)
{
	static const struct view view;
	CLEANUP(buf_fini) struct buf text;
	CLEANUP(arena_fini) struct arena arena;
	struct shares shares = { 0 };
	struct probe_plan *plan;
	struct conf *conf;
	void *gtm;

	buf_init(&text, 1 << 22);
	arena_init(&arena, 1 << 22);
	buf_printf(
		&text,
		"node: {name: g, region: a}\nregions: [{name: a, addresses: [10.0.0.0/8]}, {name: "
		"b}]\n"
		"dns:\n listen: ['127.0.0.1:53']\n zones:\n - name: test\n   file: z\n   steer:\n");
	for (size_t i = 0; i < n; i++)
		buf_printf(&text,
			   "   - {name: n%zu.test, endpoints: {a: [10.1.%zu.%zu], b: [%s]}, %s}\n",
			   i, i / 256, i % 256, other, keys);
	buf_printf(&text, "   - {name: www.test, service: web, probe: {}}\n");
	assert_int_equal(conf_read_text(buf_span(&text), "gtm.yaml", &gtm_section, &conf, &gtm), 0);
	gtm_conf_check(conf, gtm);
	assert_int_equal(conf_n_errors(conf), 0);
	((struct gtm_conf *)gtm)->cluster.set = true;
	assert_int_equal(probe_plan_new(gtm, NULL, &plan), 0);

	const struct reach_request *received = reach_request_read(buf_span(&plan->packed), &arena);
	assert_string_equal(received->checks[received->n_checks - 1].service, "web");
	assert_true(reach_targets_each(received, &view, 0, count_gossiped, &shares.n_gossiped));
	assert_true(reach_targets_each(&plan->request, &view, 0, count_local, &shares.n_local));
	probe_requests_read(buf_span(&plan->packed_http), &arena, count_request, &shares);
	assert_int_equal(shares.n_requests, received->n_checks);
	probe_plan_free(plan);
	conf_free(conf);
	return shares;
}

static void what_fits_is_gossiped(void **state)
{
	(void)state;
	const struct shares shares = shares_of(255, "probe: {}", "10.2.0.1");

	assert_true(shares.n_local == 0 && shares.n_gossiped == 510);
}

static void settings_that_older_members_lack_are_never_gossiped(void **state)
{
	(void)state;
	static const char *const keys[] = { "probe: {fall: 1}",     "probe: {rise: 1}",
					    "probe: {body: ok}",    "probe: {invert: true}",
					    "probe: {host: '::1'}", "probe: {headers: {A: b}}" };

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		const struct shares shares = shares_of(1, keys[i], "10.2.0.1");

		assert_true(shares.n_local == 2 && shares.n_gossiped == 0);
	}
}

static void an_endpoints_own_probe_is_local(void **state)
{
	(void)state;
	const struct shares shares =
		shares_of(1, "probe: {}", "10.2.0.1, {address: 10.2.0.2, probe: {}}");

	assert_true(shares.n_local == 1 && shares.n_gossiped == 2);
}

static void what_does_not_fit_is_local(void **state)
{
	(void)state;
	char long_path[512];

	snprintf(long_path, sizeof(long_path), "probe: {path: /%0400d}", 0);
	const struct shares all[] = { shares_of(400, "probe: {interval: 60s}", "10.2.0.1"),
				      shares_of(200, long_path, "10.2.0.1"),
				      shares_of(600, "ttl: 5s", "10.2.0.1") };
	const size_t totals[] = { 800, 400, 2400 };

	for (size_t i = 0; i < ARRAY_LEN(all); i++) {
		assert_true(all[i].n_local && all[i].n_gossiped);
		assert_int_equal(all[i].n_local + all[i].n_gossiped, totals[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_fits_is_gossiped),
		cmocka_unit_test(settings_that_older_members_lack_are_never_gossiped),
		cmocka_unit_test(an_endpoints_own_probe_is_local),
		cmocka_unit_test(what_does_not_fit_is_local),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
