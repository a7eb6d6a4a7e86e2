/* SPDX-License-Identifier: Apache-2.0
 *
 * Over the schemas of the edge and the GTM: a key that is written with its documented default is
 * bound like an absent key, and no check can tell the two apart.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"
#include "gtm/conf/gtm_conf.h"

static bool is_text_key(const struct conf_key *key)
{
	return key->type == CONF_TYPE_STRING || key->type == CONF_TYPE_PATH ||
	       key->type == CONF_TYPE_ENDPOINT;
}

/* Binds the key alone, so that its section's required keys may be absent. */
static void check_written_default(const struct conf_section *parent, const struct conf_key *key)
{
	struct conf_key keys[] = { *key, CONF_END };
	const struct conf_section section = { .name = parent->name,
					      .struct_size = parent->struct_size,
					      .keys = keys };
	struct conf *absent, *written;
	void *absent_root, *written_root;
	char text[256];

	keys[0].name = "key";
	snprintf(text, sizeof(text), "key: '%s'", key->initial);
	assert_int_equal(conf_read_text(SPAN_LIT("{}"), "absent", &section, &absent, &absent_root),
			 0);
	assert_int_equal(
		conf_read_text(span_str(text), "written", &section, &written, &written_root), 0);
	uint8_t *value = (uint8_t *)written_root + key->offset;
	const uint8_t *initial = (uint8_t *)absent_root + key->offset;

	if (conf_n_errors(written))
		fail_msg("%s.%s: %s", parent->name, key->name, conf_error_at(written, 0)->text);
	if (is_text_key(key)) {
		assert_string_equal(*(const char **)(void *)value,
				    *(const char *const *)(const void *)initial);
		memcpy(value, initial, sizeof(const char *));
	}
	if (conf_is_set(written, value) ||
	    memcmp(absent_root, written_root, section.struct_size) != 0)
		fail_msg("%s.%s: %s differs from the absent key", parent->name, key->name,
			 key->initial);
	conf_free(absent);
	conf_free(written);
}

/* Returns the number of keys with a default. */
static size_t check_section(const struct conf_section *section)
{
	size_t n = 0;

	for (const struct conf_key *key = section->keys; key->type != CONF_TYPE_END; key++) {
		if (key->section) {
			n += check_section(key->section);
		} else if (key->initial) {
			check_written_default(section, key);
			n++;
		}
	}
	return n;
}

static void written_default_of_an_edge_is_like_no_key(void **state)
{
	(void)state;
	assert_true(check_section(&edge_section) > 300);
}

static void written_default_of_a_gtm_is_like_no_key(void **state)
{
	(void)state;
	assert_true(check_section(&gtm_section) > 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(written_default_of_an_edge_is_like_no_key),
		cmocka_unit_test(written_default_of_a_gtm_is_like_no_key),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
