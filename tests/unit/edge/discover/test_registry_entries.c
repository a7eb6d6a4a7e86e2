/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/registry_book.
 */
#include "tests/unit/edge/discover/registry_test.h"

static void put(struct registry_entries *book, const char *key, const char *address)
{
	const struct origin_conf server = { .address = address, .weight = 1 };

	assert_int_equal(registry_entries_put(book, span_str(key), &server, address ? 1 : 0), 0);
}

static void pages_are_read_in_the_order_of_their_keys(void **state)
{
	struct registry_entries book = { .n_servers = 0 };

	(void)state;
	book_is(&book, "");
	put(&book, "b", "b:1");
	put(&book, "a", "a:1");
	put(&book, "ab", "ab:1");
	put(&book, "none", NULL);
	book_is(&book, "a:1 ab:1 b:1");
	put(&book, "b", "b:2");
	registry_entries_remove(&book, SPAN_LIT("a"));
	registry_entries_remove(&book, SPAN_LIT("unknown"));
	book_is(&book, "ab:1 b:2");
	registry_entries_clear(&book);
	book_is(&book, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_are_read_in_the_order_of_their_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
