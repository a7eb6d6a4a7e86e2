/* SPDX-License-Identifier: Apache-2.0
 *
 * check: one question to one origin: is it well? There is a kind for each way to ask; all begin,
 * end and are taken back alike. The control thread's.
 */
#pragma once

#include "core/conf/status_set.h"
#include "core/net/http_client.h"
#include "core/tls/tls.h"
#include "edge/health/health_conf.h"

/* What is the same for all checks of one origin; borrowed for each check's life. */
struct check_target {
	struct loop *loop;
	struct fetcher *fetcher;
	const struct health_check_conf *conf;
	struct status_set expect; /* of HTTP */
	const char *server;       /* host:port as configured */
	const char *server_name;  /* to ask for by SNI, and to verify */
	struct addr addr;         /* who is asked */
	bool proxy_header;        /* begin with a PROXY header */
	bool http2;               /* without TLS, too: by prior knowledge */
	/* TLS is spoken to the origin. The context says what fetch_request wants to hear by files.
	 */
	struct tls_context *tls; /* NULL: plain */
	const char *ca_file, *certificate_file, *key_file;
	bool insecure;
	int tls_version; /* as in struct fetch_request */
};

enum { CHECK_REASON_BYTES = 96 };
struct check_result {
	bool passed;
	const char *reason;          /* why not; "" when passed. For the callback's time */
	int64_t certificate_until_s; /* the origin's; 0: none was seen */
};
typedef void (*check_fn)(const struct check_result *result, void *arg);

/* One under way. */
struct check {
	const struct check_ops *ops;
};
struct check_ops {
	void (*cancel)(struct check *check);
};

/* fn runs once, in a later turn, unless cancelled; the check is gone by then. Errors: -ENOMEM, and
 * those of connecting that are ours: nothing is known of the origin. */
int check_start(const struct check_target *target, check_fn fn, void *arg,
		struct check **ret_check);
/* Before its fn has run. NULL is fine. */
void check_cancel(struct check *check);
