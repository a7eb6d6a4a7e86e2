/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/xfr/zone_set_batch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { N_ZONES = 3, PATIENCE_MS = 10000 };

/* Zones that we do not have yet: they need no files. */
static struct gtm_config *read_plan(void)
{
	char path[] = "/tmp/test-changes-XXXXXX";
	struct gtm_config *plan;
	struct buf errors;
	FILE *out = fdopen(mkstemp(path), "w");

	fputs("node: {name: gtm-1, region: eu}\n"
	      "dns:\n  listen: ['127.0.0.1:5353']\n  zones:\n",
	      out);
	for (int c = 'a'; c < 'a' + N_ZONES; c++)
		fprintf(out,
			"    - {name: %c.test, file: none, primaries: [{address: "
			"'192.0.2.1:53'}]}\n",
			c);
	fclose(out);
	buf_init(&errors, 65536);
	struct conf *conf;
	void *root;
	assert_int_equal(conf_read_file(path, &gtm_section, &conf, &root), 0);
	assert_int_equal(gtm_config_compile(conf, NULL, &errors, &plan), GTM_CONFIG_OK);
	buf_fini(&errors);
	unlink(path);
	return plan;
}

static struct zone *new_zone(char c)
{
	const uint8_t name[] = { 1, (uint8_t)c, 4, 't', 'e', 's', 't', 0 };
	struct zone *zone;

	assert_int_equal(zone_new_absent(span_of(name, sizeof(name)), &zone), 0);
	return zone;
}

struct seen {
	struct zone_set *zones; /* the last */
	unsigned n;
};

static void on_zones(struct zone_set *zones, void *arg)
{
	struct seen *seen = arg;

	if (seen->zones)
		snapshot_unref(zone_set_snapshot(seen->zones));
	seen->zones = zones;
	seen->n++;
}

static void all_that_change_together_make_one_set(void **state)
{
	(void)state;
	struct gtm_config *plan = read_plan(), *other = read_plan();
	struct zone_changes *changes;
	struct seen seen = { 0 };
	struct loop *loop;
	mono_t until = mono_add_ms(mono_read(), PATIENCE_MS);
	struct zone *last = new_zone('a');

	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(zone_changes_new(loop, on_zones, &seen, &changes), 0);
	zone_changes_add(changes, plan, 0, new_zone('a')); /* nobody has asked yet */
	assert_int_equal(zone_changes_watch(changes, other), 0);
	zone_changes_add(changes, other, 1, new_zone('b')); /* forgotten */
	assert_int_equal(zone_changes_watch(changes, plan), 0);
	zone_changes_add(changes, other, 1, new_zone('b')); /* too late */
	zone_changes_add(changes, plan, 0, new_zone('a'));
	zone_changes_add(changes, plan, 0, last);
	zone_changes_add(changes, plan, 2, new_zone('c'));
	while (!seen.n && mono_before(mono_read(), until))
		assert_int_equal(loop_turn(loop, 100), 0);
	assert_int_equal(seen.n, 1);
	assert_int_equal(zone_set_n_zones(seen.zones), N_ZONES);
	assert_ptr_equal(zone_set_at(seen.zones, 0), last);
	assert_ptr_equal(zone_set_at(seen.zones, 1), zone_set_at(plan->zones, 1));
	assert_ptr_not_equal(zone_set_at(seen.zones, 2), zone_set_at(plan->zones, 2));

	snapshot_unref(zone_set_snapshot(seen.zones));
	zone_changes_free(changes);
	loop_free(loop);
	gtm_config_unref(plan);
	gtm_config_unref(other);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_that_change_together_make_one_set),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
