/* SPDX-License-Identifier: Apache-2.0
 *
 * issuer_key: what an issuer can and cannot sign, and its file.
 */
#include <sys/stat.h>

#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/operator_key.h"
#include "tests/unit/cluster/identity/issuer_fixture.h"

static void certificate_verifies_through_the_chain(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);
	CLEANUP(chain_free) struct chain other = chain_new(2);

	(void)state;
	c.request.forget_after_s = 600;
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), 0);
	assert_int_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_OK);
	assert_int_equal(c.seen.forget_after_s, 600);
	assert_int_equal(c.seen.not_after_s, FIXTURE_NOW_S + 30 * 86400);
	assert_int_equal(certificate_renewal_s(&c.seen), FIXTURE_NOW_S + 15 * 86400);
	assert_true(certificate_is_evicted(&c.seen, span_of(&c.issuer.id, MEMBER_ID_BYTES)));
	assert_false(certificate_is_evicted(&c.seen, span_of(&other.issuer.id, MEMBER_ID_BYTES)));
	for (size_t i = 0; i < c.len; i++) {
		c.bytes[i] ^= 1;
		assert_int_not_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_OK);
		c.bytes[i] ^= 1;
	}
	c.issuer = other.issuer;
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), 0);
	assert_int_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_FORGED);
}

static void certificate_ends_with_its_issuer_but_keeps_its_lifetime(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);

	(void)state;
	c.request.lifetime_s = 1000;
	assert_int_equal(chain_issue(&c, ISSUER_END_S - 10), 0);
	assert_int_equal(chain_check(&c, ISSUER_END_S), CERTIFICATE_OK);
	assert_int_equal(chain_check(&c, ISSUER_END_S + 1), CERTIFICATE_EXPIRED);
	assert_int_equal(c.seen.lifetime_s, 1000);
	assert_int_equal(chain_issue(&c, ISSUER_END_S), -EKEYEXPIRED);
}

static void name_limit_is_what_fits(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);

	(void)state;
	c.request.forget_after_s = UINT32_MAX;
	c.request.lifetime_s = ISSUER_MAX_LIFETIME_S;
	memset(c.request.name, 'n', 63);
	memset(c.request.region, 'r', ISSUER_MAX_NAMES_BYTES - 63);
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), 0);
	assert_int_equal(c.len, CERTIFICATE_MAX_BYTES);
	assert_int_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_OK);
	c.request.region[ISSUER_MAX_NAMES_BYTES - 63] = 'r';
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), -EINVAL);
	assert_non_null(strstr(c.error, "the limit is 88"));
}

static void renewal_must_describe_the_same_member(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);

	(void)state;
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), 0);
	assert_int_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_OK);
	struct certificate later = c.seen;
	later.not_after_s++;
	assert_true(certificate_renews(&later, &c.seen));
	struct certificate changed[] = { later, later, later, later, later, later, c.seen };
	changed[0].public_key[0] ^= 1;
	changed[1].name[0]++;
	changed[2].region[0]++;
	changed[3].roles |= ROLE_GTM;
	changed[4].forget_after_s++;
	changed[5].has_issuer = false;
	for (size_t i = 0; i < ARRAY_LEN(changed); i++)
		assert_false(certificate_renews(&changed[i], &c.seen));
}

static void issuer_signs_no_issuer_operator_or_eviction_list(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);
	CLEANUP(buf_fini) struct buf text;
	struct evictions list = { .n = 0 }, read;
	struct operator_cert cert;
	struct sign_key *key;
	struct key_file file;

	(void)state;
	buf_init(&text, KEY_FILE_MAX_BYTES);
	assert_int_equal(sign_key_new(c.issuer.file.seed, &key), 0);
	assert_int_equal(operator_key_generate(key, "eve", "", ISSUER_END_S, &text), 0);
	assert_true(key_file_parse(buf_span(&text), &file));
	assert_int_equal(operator_cert_check(c.issuer.file.ca_public,
					     span_of(file.cert, file.cert_len), 0, &cert),
			 CERTIFICATE_FORGED);
	assert_true(evictions_add(&list, &c.issuer.id));
	assert_int_equal(evictions_sign(&list, &list, key), 0);
	assert_false(evictions_read(c.verify, evictions_bytes(&list), 0, &read));
	assert_int_equal(issuer_key_generate(key, ISSUER_END_S, &c.issuer), 0);
	assert_int_equal(chain_issue(&c, FIXTURE_NOW_S), 0);
	assert_int_equal(chain_check(&c, FIXTURE_NOW_S), CERTIFICATE_FORGED);
	sign_key_free(key);
}

static void file_is_checked(void **state)
{
	CLEANUP(chain_free) struct chain c = chain_new(1);
	CLEANUP(buf_fini) struct buf text;
	const uint8_t *ca = c.issuer.file.ca_public;
	char *dir = fixture_folder();
	struct issuer_key read;

	(void)state;
	buf_init(&text, KEY_FILE_MAX_BYTES);
	assert_int_equal(issuer_key_load(dir, &read, c.error), -ENOENT);
	issuer_key_print(&c.issuer, &text);
	fixture_write(dir, ISSUER_KEY_FILE, buf_text(&text));
	assert_int_equal(issuer_key_load(dir, &read, c.error), 0);
	assert_int_equal(read.not_after_s, ISSUER_END_S);
	assert_int_equal(issuer_key_check(&read, ca, SPAN_NONE, c.error), 0);
	assert_int_equal(issuer_key_check(&read, c.request.public_key, SPAN_NONE, c.error),
			 -EINVAL);
	assert_int_equal(
		issuer_key_check(&read, ca, span_of(&c.issuer.id, MEMBER_ID_BYTES), c.error),
		-EINVAL);
	assert_int_equal(chmod(fixture_path(dir, ISSUER_KEY_FILE), 0644), 0);
	assert_int_equal(issuer_key_load(dir, &read, c.error), -EPERM);
	c.issuer.file.seed[0] ^= 1;
	assert_int_equal(issuer_key_open(&c.issuer.file, &read, c.error), -EINVAL);
	assert_int_equal(issuer_key_parse(SPAN_NONE, &read, c.error), -EINVAL);
	fixture_folder_free(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(certificate_verifies_through_the_chain),
		cmocka_unit_test(certificate_ends_with_its_issuer_but_keeps_its_lifetime),
		cmocka_unit_test(name_limit_is_what_fits),
		cmocka_unit_test(renewal_must_describe_the_same_member),
		cmocka_unit_test(issuer_signs_no_issuer_operator_or_eviction_list),
		cmocka_unit_test(file_is_checked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
