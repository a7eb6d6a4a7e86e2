/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_half_close: distinguishes a client that has disconnected from one that has only half-closed.
 * Both send a FIN, but only a closed socket answers data with a reset. Every response begins with
 * "H", so that byte is sent early as a probe, and left out of the response.
 */
#include "edge/http1/h1_server_priv.h"

enum {
	/* After the request. A FIN within it is a half-close until a write shows otherwise, and a
	 * response within it leaves in one piece. */
	GRACE_MS = 100,
	RESET_CHECK_MS = 100, /* between checks for a reset, which no read reports after a FIN */
	FIN_CHECK_MS = 500,   /* between checks for a FIN behind input that is not being read */
};

static mono_t h1_request_now(const struct h1_request *request)
{
	return loop_now(request->server->servers->factory->loop);
}

bool h1_disconnect_on_fin(struct h1_request *request)
{
	mono_t grace_end = mono_add_ms(request->received_at, GRACE_MS);
	bool (*on_finished)(void *) = request->events->on_half_close;

	if (request->has_fin)
		return false;
	request->has_fin = true;
	if (!on_finished || on_finished(request->exchange))
		return false;
	request->awaits_reset = true;
	request->reset_check_at = grace_end;
	/* In the middle of a response there is no byte to probe with. */
	return request->head_sent && request->server->eof &&
	       mono_before(grace_end, h1_request_now(request));
}

mono_t h1_disconnect_check_at(const struct h1_request *request, bool is_reading)
{
	if (request->tunnel)
		return MONO_NEVER;
	if (request->awaits_reset)
		return request->reset_check_at;
	if (request->has_fin || is_reading)
		return MONO_NEVER;
	return mono_add_ms(h1_request_now(request), FIN_CHECK_MS);
}

bool h1_disconnect_check(struct h1_request *request, bool is_reading)
{
	struct conn *conn = request->server->conn;

	if (request->tunnel)
		return false;
	if (!request->has_fin && !is_reading && conn_peer_state(conn) != CONN_OK &&
	    h1_disconnect_on_fin(request))
		return true;
	if (!request->awaits_reset || mono_before(h1_request_now(request), request->reset_check_at))
		return false;
	request->reset_check_at = mono_add_ms(h1_request_now(request), RESET_CHECK_MS);
	if (!request->head_sent && h1_out_send_first_byte(&request->out, conn) == CONN_BROKEN)
		return true;
	return conn_peer_state(conn) == CONN_BROKEN;
}
