/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_ask: a request to the operator's port of the edge in this process.
 */
#pragma once

#include "tests/unit/edge/control/control_stage.h"

#include "core/net/http_client.h"

struct direct_response {
	bool done;
	long status;
	char body[65536];
};

static void on_answer(const struct http_call_response *response, void *arg)
{
	struct direct_response *answer = arg;

	assert_int_equal(response->r, 0);
	answer->done = true;
	answer->status = response->status;
	snprintf(answer->body, sizeof(answer->body), "%.*s", SPAN_FMT(response->body));
}

static inline void ask(struct control_stage *stage, const char *method, const char *path,
		       bool changing, struct direct_response *ret_answer)
{
	struct http_client *fetcher;
	struct http_call *fetch;
	char url[256], where[ADDR_TEXT_MAX];

	*ret_answer = (struct direct_response){ .done = false };
	snprintf(url, sizeof(url), "http://%s%s",
		 addr_text(admin_addr(stage->control->daemon.admin), where), path);
	const struct http_call_request request = { .url = url,
						   .method = method,
						   .unix_socket =
							   changing ? stage->admin_socket : NULL,
						   .timeout_ms = 5000,
						   .max_body_bytes = 65535 };
	assert_int_equal(http_client_new(stage->loop, &fetcher), 0);
	assert_int_equal(http_call_start(fetcher, &request, on_answer, ret_answer, &fetch), 0);
	EDGE_LOOP_UNTIL(stage->loop, ret_answer->done);
	http_client_free(fetcher);
}
