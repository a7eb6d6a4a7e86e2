/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of xfr_load. Transfers themselves: tests/e2e/test_dns_secondary.py.
 */
#include "gtm/xfr/xfr_load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "gtm/answer/xfr_out.h"

static struct gtm_config *compile_secondary(void)
{
	const struct span text = SPAN_LIT(
		"node: {name: gtm-1, region: eu}\n"
		"dns:\n  listen: ['127.0.0.1:5353']\n"
		"  zones: [{name: a.test, file: zone, primaries: [{address: '127.0.0.1:1'}]}]\n");
	CLEANUP(buf_fini) struct buf errors;
	struct gtm_config *config;
	struct conf *conf;
	void *root;

	buf_init(&errors, 65536);
	assert_int_equal(small_file_write_nosync("gtm.yaml", text, 0600), 0);
	assert_int_equal(conf_read_file("gtm.yaml", &gtm_section, &conf, &root), 0);
	assert_int_equal(gtm_config_compile(conf, NULL, &errors, &config), GTM_CONFIG_OK);
	assert_int_equal(unlink("gtm.yaml"), 0);
	return config;
}

static int store_transfer(struct gtm_config *config)
{
	const struct xfr_rule rule = { .zone_index = 0 };
	CLEANUP(buf_fini) struct buf text;
	const struct xfr_in_result result = { .outcome = XFR_IN_FULL, .text = &text };
	struct xfr_load *load;

	buf_init(&text, 1024);
	buf_add_str(&text, "a.test. 60 SOA ns.example. admin.example. 1 3600 600 86400 60\n"
			   "a.test. 60 NS ns.example.\n");
	assert_int_equal(xfr_load_new(config, &rule, &result, &load), 0);
	load->job.run(&load->job);
	int r = load->r;
	xfr_load_free(load);
	return r;
}

static void a_replaced_process_stores_no_transfer(void **state)
{
	char directory[] = "/tmp/meridian-transfer-XXXXXX";

	(void)state;
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
	struct gtm_config *config = compile_secondary();
	assert_int_equal(store_transfer(config), 0);
	assert_int_equal(unlink("zone"), 0);

	state_dir_set(STATE_DIR_RELEASED);
	assert_int_equal(store_transfer(config), -STATE_ENOT_OWNER);
	gtm_config_unref(config);
	assert_int_equal(rmdir(directory), 0); /* nothing was written */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_replaced_process_stores_no_transfer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
