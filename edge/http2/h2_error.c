/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_error: ends a stream or a connection for a violation by the peer, and keeps the cause for the
 * role's log entry.
 */
#include "edge/http2/h2_session_priv.h"

void h2_session_log_limit(const struct h2_session *session, enum http_fault_kind kind)
{
	const struct h2_limits *limits = &session->shared->limits;
	const struct http_request_limits values = { limits->max_line_bytes, limits->head.max_bytes,
						    limits->head.max_fields };

	http_fault_log_request(session->conn, kind, values);
}

void h2_session_fault(struct h2_session *session, enum h2_error error, enum http_fault_kind kind)
{
	const struct h2_role *role = session->role;

	session->fault = (uint8_t)kind;
	if (role->is_server)
		h2_session_log_limit(session, kind);
	h2_session_fail(session, error,
			error == H2_ENHANCE_YOUR_CALM ? role->abuse : role->malformed);
}

void h2_stream_fault(struct h2_stream *stream, enum h2_error error, enum http_fault_kind kind)
{
	struct h2_session *session = stream->session;

	h2_stream_refuse(stream, error);
	session->fault = (uint8_t)kind;
	session->role->on_reset(stream, session->role->malformed, false);
	session->fault = HTTP_FAULT_NONE;
}

struct http_fault h2_session_last_fault(const struct h2_session *session)
{
	const struct h2_decoder *decoder = &session->decoder;
	struct http_fault fault = { .kind = session->fault ? session->fault : HTTP_FAULT_H2_FRAME };

	if (session->fault && session->fault == decoder->fault)
		fault.header = decoder->fault_name;
	return fault;
}
