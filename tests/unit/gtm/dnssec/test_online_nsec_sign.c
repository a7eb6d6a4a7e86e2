/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/online_nsec_sign.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

enum { NOW_S = 1000000000, VALIDITY_S = 80000, RATE_PER_S = 100 };

static const char zone_text[] = "$TTL 60\n@ SOA ns h 1 1 1 1 30\n@ NS ns\nns A 192.0.2.1\n"
				"a\\255x TXT \"beside b\"\nc TXT \"x\"\n";

struct scene {
	struct key_folder *folder;
	struct zone_signer signer;
	struct zone *zone;
	struct online_denial *online;
	struct online_query ask;
};

static const struct zone_signer *signer;

static const struct zone_signer *signer_of(const struct zone *zone)
{
	(void)zone;
	return signer;
}

static int set_up(void **state)
{
	struct scene *scene = calloc(1, sizeof(*scene));

	assert_non_null(scene);
	scene->folder = key_folder_ready();
	scene->signer = (struct zone_signer){ .keys = &scene->folder->keys,
					      .denial_type = DNS_TYPE_NSEC,
					      .online = SIGN_MINIMAL,
					      .now_s = NOW_S,
					      .validity_s = VALIDITY_S };
	signer = &scene->signer;
	scene->zone = key_folder_sign(scene->folder, zone_text, &scene->signer);
	const struct online_conf conf = { signer_of, RATE_PER_S };
	assert_int_equal(online_new(&conf, &scene->online), 0);
	scene->ask = (struct online_query){
		.zone = scene->zone, .labels = SPAN_LIT("\1d"), .now = { 1 }, .wall_s = NOW_S
	};
	*state = scene;
	return 0;
}

static int tear_down(void **state)
{
	struct scene *scene = *state;

	online_free(scene->online);
	zone_free(scene->zone);
	key_folder_free(scene->folder);
	free(scene);
	return 0;
}

/* The data of its NSEC. */
static struct span data_of(const struct zone_node *node)
{
	const struct rrset_wire *nsec = zone_node_rrset(node, DNS_TYPE_NSEC);

	assert_non_null(zone_node_signatures(node, nsec));
	assert_int_equal(rrset_ttl_s(nsec), 30);
	return span_of(nsec->bytes + WIRE_RECORD_HEAD, (size_t)nsec->len - WIRE_RECORD_HEAD);
}

static void assert_denial(const struct zone_node *node, struct span owner, struct span data)
{
	assert_non_null(node);
	assert_true(span_eq(span_of(node->name, node->name_len), owner));
	assert_true(span_eq(data_of(node), data));
}

#define COM "\7example\3com\0"

static void a_gap_is_as_small_as_the_name_and_what_is_there_stays(void **state)
{
	struct scene *scene = *state;
	bool is_new;

	assert_denial(online_deny(scene->online, &scene->ask, &is_new), SPAN_LIT("\2c\377"),
		      SPAN_LIT("\2d\0" COM "\0\6\0\0\0\0\0\3"));
	/* Between "a\255" and "b" there is a name: it is the one before, with its types. */
	scene->ask.labels = SPAN_LIT("\1b");
	assert_denial(online_deny(scene->online, &scene->ask, &is_new), SPAN_LIT("\3a\377x"),
		      SPAN_LIT("\2b\0" COM "\0\6\0\0\200\0\0\3"));
	scene->ask.labels = SPAN_LIT("\1\0\1c");
	assert_denial(online_deny(scene->online, &scene->ask, &is_new), SPAN_LIT("\1c"),
		      SPAN_LIT("\2\0\0\1c" COM "\0\6\0\0\200\0\0\3"));
	scene->ask.claims_name = true;
	assert_denial(online_deny(scene->online, &scene->ask, &is_new), SPAN_LIT("\1\0\1c"),
		      SPAN_LIT("\1\0\1\0\1c" COM "\0\21\0\0\0\0\0\3\0\0\0\0\0\0\0\0\0\0\200"));
}

static void what_was_signed_is_kept_for_the_next_until_it_is_old(void **state)
{
	struct scene *scene = *state;
	bool is_new;
	const struct zone_node *first = online_deny(scene->online, &scene->ask, &is_new);

	assert_true(is_new);
	assert_ptr_equal(online_deny(scene->online, &scene->ask, &is_new), first);
	assert_false(is_new);
	scene->ask.wall_s += VALIDITY_S / 4;
	assert_non_null(online_deny(scene->online, &scene->ask, &is_new));
	assert_true(is_new);
	scene->signer.now_s++; /* the zone has other keys */
	assert_non_null(online_deny(scene->online, &scene->ask, &is_new));
	assert_true(is_new);
}

static const struct zone_node *ask_for_number(struct scene *scene, unsigned number, bool *ret_new)
{
	char labels[8];

	snprintf(labels, sizeof(labels), "\5%05u", number);
	scene->ask.labels = span_of(labels, 6);
	return online_deny(scene->online, &scene->ask, ret_new);
}

static void so_many_are_signed_in_a_second_and_more_are_not(void **state)
{
	struct scene *scene = *state;
	unsigned n = 0;
	bool is_new;

	while (n < 10000 && ask_for_number(scene, n, &is_new))
		n++;
	assert_in_range(n, RATE_PER_S / 10, RATE_PER_S / 10 + 2);
	assert_non_null(ask_for_number(scene, 0, &is_new)); /* it is there already */
	scene->ask.transport = ONLINE_OTHERS;
	assert_non_null(ask_for_number(scene, n, &is_new));
	scene->ask.transport = ONLINE_UDP;
	assert_null(ask_for_number(scene, n + 1, &is_new));
	scene->ask.now = mono_add_ms(scene->ask.now, 1000);
	assert_non_null(ask_for_number(scene, n + 1, &is_new));
}

static void none_goes_while_an_answer_may_need_it(void **state)
{
	struct scene *scene = *state;
	const struct zone_node *kept[ONLINE_WINDOW];
	bool is_new;

	for (unsigned i = 0; i < 5000; i++) { /* far more than there are places */
		scene->ask.now = mono_add_ms(scene->ask.now, 1000);
		const struct zone_node *node = ask_for_number(scene, i, &is_new);
		assert_non_null(node);
		for (unsigned k = 1; k < MIN(i, (unsigned)ONLINE_WINDOW); k++)
			assert_ptr_not_equal(kept[(i - k) % ONLINE_WINDOW], node);
		kept[i % ONLINE_WINDOW] = node;
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_gap_is_as_small_as_the_name_and_what_is_there_stays, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_was_signed_is_kept_for_the_next_until_it_is_old, set_up, tear_down),
		cmocka_unit_test_setup_teardown(so_many_are_signed_in_a_second_and_more_are_not,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(none_goes_while_an_answer_may_need_it, set_up,
						tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
