/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_dlopen: loads libmodsecurity when a configuration first needs it, and never unloads it. It
 * depends on about forty other libraries, which an edge without a WAF should not load.
 */
#pragma once

#include <modsecurity/modsecurity.h>
#include <modsecurity/rules_set.h>
#include <modsecurity/transaction.h>

#include <modsecurity/intervention.h>

/* clang-format off */
#define WAF_LIB_CALLS(X) \
	X(msc_init) X(msc_set_connector_info) X(msc_set_log_cb) \
	X(msc_create_rules_set) X(msc_rules_add) X(msc_rules_add_file) X(msc_rules_cleanup) \
	X(msc_new_transaction_with_id) X(msc_process_connection) X(msc_process_uri) \
	X(msc_add_n_request_header) X(msc_process_request_headers) \
	X(msc_append_request_body) X(msc_process_request_body) \
	X(msc_intervention) X(msc_transaction_cleanup)
/* clang-format on */

struct waf_lib {
	ModSecurity *self; /* any thread may create transactions from it */
#define X(name) __typeof__(name) *name;
	WAF_LIB_CALLS(X)
#undef X
};

/* Returns NULL, with a message in `reterr` (160 bytes), if loading fails. `on_match` gets the
 * transaction's argument and a log line for each matching rule. Runs on the control thread. */
const struct waf_lib *waf_lib_load(ModSecLogCb on_match, char *reterr);
