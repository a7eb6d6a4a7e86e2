/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_priority: the Priority header, and the PRIORITY and PRIORITY_UPDATE frames. A priority is two
 * members of a dictionary: `u=0` to `u=7`, and `i`, `i=?1` or `i=?0`. h2_write.c sends in that
 * order.
 */
#include "edge/http2/h2_priority.h"

#include "edge/http2/h2_session_priv.h"

static void parse_priority_member(struct span member, struct h2_priority *priority)
{
	if (member.len == 3 && span_starts(member, SPAN_LIT("u=")) && member.at[2] >= '0' &&
	    member.at[2] < '0' + H2_URGENCIES)
		priority->urgency = member.at[2] - '0';
	else if (span_eq(member, SPAN_LIT("i")) || span_eq(member, SPAN_LIT("i=?1")))
		priority->incremental = true;
	else if (span_eq(member, SPAN_LIT("i=?0")))
		priority->incremental = false;
}

void h2_priority_parse(struct span value, struct h2_priority *priority)
{
	struct span member;

	while (span_cut(&value, ',', &member))
		parse_priority_member(span_trim(span_first(member, span_find(member, ';'))),
				      priority);
}

void on_priority_frame(struct h2_session *session, struct span payload)
{
	uint32_t id = session->frame.header.stream_id;
	struct h2_stream *stream = h2_streams_find(session, id);

	if (!h2_session_spend(session) || (h2_u32(payload.at) & H2_STREAM_MAX) != id)
		return; /* RFC 9113 5.3.2: otherwise ignored */
	if (stream)
		h2_stream_error(stream, H2_PROTOCOL_ERROR);
	else
		h2_conn_error(session, H2_PROTOCOL_ERROR);
}

void on_priority_update(struct h2_session *session, struct span payload)
{
	uint32_t id = h2_u32(payload.at) & H2_STREAM_MAX;
	struct h2_stream *stream = h2_streams_find(session, id);

	if (!session->role->is_server || id == 0) {
		h2_conn_error(session, H2_PROTOCOL_ERROR);
		return;
	}
	if (!h2_session_spend(session) || !stream)
		return;
	h2_ready_remove(stream);
	stream->priority = H2_PRIORITY_DEFAULT;
	h2_priority_parse(span_from(payload, 4), &stream->priority);
	h2_ready_add(stream);
}
