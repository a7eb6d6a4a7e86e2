/* SPDX-License-Identifier: Apache-2.0
 *
 * address_test: tests one address of a steered name before DNS answers with it. It blocks on an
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
	char failure[256]; /* the address and the cause */
	struct loop *loop;
	struct http_client *client;
};

int address_test_init(struct address_test *test); /* Errors: those of loop_new(). */
void address_test_fini(struct address_test *test);
/* An edge gets a request for the host, and any other address its configured probe. False if the
 * address works, or if nothing tells. */
bool address_test_fails(struct address_test *test, const struct probe_plan *plan,
			const char *service, const struct steer_edge *edge);
