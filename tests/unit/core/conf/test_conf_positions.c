/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/conf/conf_positions.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/conf/conf.h"
#include "core/conf/conf_positions.h"

enum { N_ITEMS = 1000 }; /* enough to make the table grow several times */

struct item {
	uint32_t weight, port;
};

struct items {
	struct item *at;
	size_t n;
};

/* clang-format off */
static const struct conf_key item_keys[] = {
	CONF_COUNT(struct item, weight, 0, 9, "1", "A weight."),
	CONF_COUNT(struct item, port, 0, 9, "1", "A port."),
	CONF_END
};
static const struct conf_section item_section = {
	.name = "item", .struct_size = sizeof(struct item), .keys = item_keys, .help = "An item.",
};
static const struct conf_key items_keys[] = {
	CONF_LIST(struct items, at, n, &item_section, CONF_OPTIONAL, "The items."),
	CONF_END
};
static const struct conf_section items_section = {
	.name = "items", .struct_size = sizeof(struct items), .keys = items_keys, .help = "All.",
};
/* clang-format on */

/* Item i starts on line 2 + 2 * i. An even item has only `weight`, and an odd one only `port`, on
 * the line after that. */
static struct items *items_read(struct conf **ret_conf)
{
	CLEANUP(buf_fini) struct buf text = { .max_bytes = (size_t)N_ITEMS * 32 };
	void *root;

	buf_add_str(&text, "at:\n");
	for (size_t i = 0; i < N_ITEMS; i++)
		buf_printf(&text, "- {\n  %s: 2}\n", i % 2 ? "port" : "weight");
	assert_int_equal(conf_read_text(buf_span(&text), "items", &items_section, ret_conf, &root),
			 0);
	return root;
}

static void assert_positions(const struct conf *conf, const struct item *items)
{
	for (unsigned i = 0; i < N_ITEMS; i++) {
		const uint32_t *written = i % 2 ? &items[i].port : &items[i].weight;
		const uint32_t *absent = i % 2 ? &items[i].weight : &items[i].port;

		assert_true(conf_is_set(conf, written));
		assert_false(conf_is_set(conf, absent));
		assert_int_equal(conf_line(conf, written), 3 + 2 * i);
		assert_int_equal(conf_line(conf, absent), 2 + 2 * i);
	}
}

static void a_value_has_its_own_line_and_an_absent_key_that_of_its_section(void **state)
{
	struct conf *conf;
	const struct items *items = items_read(&conf);

	(void)state;
	assert_positions(conf, items->at);
	assert_int_equal(conf_line(conf, &conf), 0);
	conf_free(conf);
}

static void positions_move_with_an_extended_list(void **state)
{
	struct conf *conf;
	const struct items *items = items_read(&conf);
	const struct item *moved = conf_list_extend(conf, &item_section, items->at, items->n, 1);

	(void)state;
	assert_non_null(moved);
	assert_positions(conf, moved);
	assert_false(conf_is_set(conf, &items->at[0].weight));
	assert_false(conf_is_set(conf, &moved[N_ITEMS].weight));
	conf_free(conf);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_value_has_its_own_line_and_an_absent_key_that_of_its_section),
		cmocka_unit_test(positions_move_with_an_extended_list),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
