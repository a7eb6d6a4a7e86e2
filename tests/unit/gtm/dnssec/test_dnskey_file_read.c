/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/dnskey_file_read.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "gtm/dnssec/ds_record.h"
#include "gtm/dnssec/key_roles.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

/* The same key with another flag has another tag. */
#define ZSK_TEXT "example.com. DNSKEY 256 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"

static void one_key_signs_all(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();

	key_folder_put(folder, "Kexample.org.+015+00001.key", "another zone's");
	assert_int_equal(key_folder_read(folder), 0);
	assert_int_equal(folder->keys.n, 1);
	assert_int_equal(folder->keys.keys[0].tag, 3613);
	assert_true(folder->keys.keys[0].signs_keys && folder->keys.keys[0].signs_data);
	key_folder_free(folder);
}

static void two_keys_share_the_work(void **state)
{
	(void)state; /* RFC 4033 2: KSK, ZSK */
	struct key_folder *folder = key_folder_ready();

	key_folder_put(folder, "Kexample.com.+015+03612.key", ZSK_TEXT);
	assert_int_equal(key_folder_read(folder), 0); /* published alone: the first signs all */
	assert_int_equal(folder->keys.n, 2);
	assert_true(!folder->keys.keys[0].secret && folder->keys.keys[1].signs_data);
	key_folder_put(folder, "Kexample.com.+015+03612.private", SECRET_TEXT);
	assert_int_equal(key_folder_read(folder), 0);
	for (size_t i = 0; i < 2; i++) {
		const struct dnskey *key = &folder->keys.keys[i];
		assert_int_equal(key->signs_keys, key->flags == 257);
		assert_int_equal(key->signs_data, key->flags == 256);
	}
	key_folder_free(folder);
}

static void what_is_wrong_with_a_key_is_told(void **state)
{
	(void)state;
	static const struct {
		const char *name, *text, *why;
	} rows[] = {
		{ ".key",
		  "example.org. DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n",
		  "expected a DNSKEY of the zone" },
		{ ".key", "example.com. DNSKEY 257 3 5 AwEAAaGh\n", "found algorithm 5" },
		{ ".key", "example.com. DNSKEY 257 3 8 AwEAAWGh\n", "1024 to 4096 bits, found 15" },
		{ ".key", "example.com. DNSKEY 257 3 8 AwEAAQ==\n", "expected an RSA public key" },
		{ ".key", "example.com. DNSKEY 257 3 8 AAABAaGh\n", "expected an RSA public key" },
		{ ".key", "example.com. DNSKEY 257 3 13 AwEAAaGh\n", "of 64 bytes" },
		{ ".key", "example.com. A 192.0.2.1\n", "expected a DNSKEY" },
		{ ".key", "", "expected a DNSKEY" },
		{ ".key",
		  "example.com. DNSKEY 257 3 15 l03Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n",
		  "does not match the .key file" },
		{ ".private", "nonsense\n", KEY_NAME ".private: " },
		{ ".private", SECRET_TEXT "Activate: soon\n", "expected times" },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct key_folder *folder = key_folder_ready();
		char name[64];
		snprintf(name, sizeof(name), KEY_NAME "%s", rows[i].name);
		key_folder_put(folder, name, rows[i].text);
		assert_int_equal(key_folder_read(folder), -EINVAL);
		print_message("%s", buf_text(&folder->errors));
		assert_non_null(strstr(buf_text(&folder->errors), rows[i].why));
		assert_int_equal(folder->keys.n, 0);
		key_folder_free(folder);
	}
}

static void a_secret_that_everybody_may_read_is_refused(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	char path[128];

	snprintf(path, sizeof(path), "%s/" KEY_NAME ".private", folder->path);
	assert_int_equal(chmod(path, 0640), 0); /* for the group of process.user */
	assert_int_equal(key_folder_read(folder), 0);
	assert_int_equal(chmod(path, 0644), 0);
	assert_int_equal(key_folder_read(folder), -EINVAL);
	assert_non_null(strstr(buf_text(&folder->errors), "chmod 640"));
	key_folder_free(folder);
}

static void without_a_key_nothing_is_signed(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_new();

	assert_int_equal(key_folder_read(folder), 0);
	assert_int_equal(folder->keys.n, 0);
	assert_false(key_roles_assign(&folder->keys, KEY_NOW_S, 0));
	dnskeys_free(&folder->keys);
	assert_int_equal(dnskeys_read("/nowhere", SPAN_LIT("\0"), &folder->errors, &folder->keys),
			 -EINVAL);
	assert_string_equal(
		buf_text(&folder->errors),
		"/nowhere: cannot be read: No such file or directory; check the path\n");
	key_folder_free(folder);
}

static void a_key_has_its_ds(void **state)
{
	(void)state; /* RFC 8080 6.1 */
	struct key_folder *folder = key_folder_ready();
	uint8_t ds[DNSKEY_DS];
	char text[2 * DNSKEY_DS + 1];

	assert_int_equal(dnskey_ds(folder->keys.keys, SPAN_LIT("\7example\3com\0"), ds), 0);
	hex_write(span_of(ds, sizeof(ds)), text);
	assert_string_equal(text,
			    "0e1d0f02"
			    "3aa5ab37efce57f737fc1627013fee07bdf241bd10f3b1964ab55c78e79a304b");
	key_folder_free(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_key_signs_all),
		cmocka_unit_test(two_keys_share_the_work),
		cmocka_unit_test(what_is_wrong_with_a_key_is_told),
		cmocka_unit_test(a_secret_that_everybody_may_read_is_refused),
		cmocka_unit_test(without_a_key_nothing_is_signed),
		cmocka_unit_test(a_key_has_its_ds),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
