/* SPDX-License-Identifier: Apache-2.0
 *
 * address_test: tests one address of a name before DNS answers with it. It blocks on an
 * event loop of its own. One thread.
 */
#pragma once

#include "daemon/probe/http_probe.h"
#include "gtm/conf/probe_plan.h"

struct steer_edge;

struct address_test {
	const struct view *view; /* may be NULL */
	const char *host;        /* that clients send */
	bool may_lack_host;
	struct addr old; /* one that the host has today; may be empty */
	mono_t ends_at;  /* of all tests */
	const _Atomic bool *is_stopping;
	char failure[256]; /* the address and the cause */
	struct loop *loop;
	struct http_client *client;
	struct tls_context *tls;
};

int address_test_init(struct address_test *test); /* Errors: those of loop_new(). */
void address_test_fini(struct address_test *test);
/* True if `addr` lacks the HTTP port of `old`, or its HTTPS port with a valid certificate. */
bool address_test_loses_port(struct address_test *test, const struct addr *addr, bool is_edge);
/* An edge gets a request for the host, and any other address its configured probe. An edge, or an
 * address without a probe, must also serve what `old` does. False if the address works, or if
 * nothing tells. */
bool address_test_fails(struct address_test *test, const struct probe_plan *plan,
			const char *service, const struct steer_edge *edge);
