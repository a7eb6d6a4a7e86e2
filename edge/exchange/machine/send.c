/* SPDX-License-Identifier: Apache-2.0
 *
 * send: the one way to the client, for the head and the body of every response, whoever made it:
 * an origin, a store, a file, we ourselves. Nothing is held here: what there is no room for stays
 * with the source. What a route compresses goes through compress.c.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/output/bandwidth_limit.h"
#include "edge/exchange/output/compress.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/telemetry/outcome_sample.h"

int exchange_send_head(struct exchange *x, struct http_head *head, bool end)
{
	bool may_code = x->route && x->route->conf->compress.set && (x->own || !carry_is_away(x));

	MUST(!x->begun);
	outcome_on_head(x, head, end);
	int r = may_code ? send_coded_head(x, head, end) : 0;
	if (r < 0)
		return err_pass(r);
	x->response = head;
	r = x->responder->ops->send_head(x->responder, head, end);
	if (r < 0)
		return err_pass(r);
	x->begun = true;
	return 0;
}

int exchange_send_body(struct exchange *x, struct chain *body, bool end)
{
	size_t before = body->bytes;

	if (x->coded)
		return err_pass(send_coded_body(x, body, end));
	int r = pace_send(x, body, end);

	x->response_bytes += before - body->bytes;
	return err_pass(r);
}
