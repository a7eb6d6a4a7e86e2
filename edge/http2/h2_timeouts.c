/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_timeouts: the header, idle and write timeouts of an HTTP/2 connection and its streams, the
 * PING that detects a silent peer, and the delay before the final GOAWAY. They share one timer.
 */
#include "core/base/obj.h"
#include "edge/http2/h2_session_priv.h"

void h2_session_arm(struct h2_session *session, mono_t at)
{
	if (!mono_before(at, session->wake_at))
		return;
	session->wake_at = at;
	conn_set_deadline(session->conn, at);
}

void h2_write_progress(struct h2_session *session, uint64_t n)
{
	mono_t now = loop_now(session->shared->loop);
	struct progress_limit limit = h2_write_limit(session, session->write_timeout_ms);

	if (session->write.until.ns == MONO_NEVER.ns)
		progress_begin(&session->write, now, limit);
	else
		progress_record(&session->write, now, limit, n);
}

void h2_stream_input_progress(struct h2_stream *stream, size_t n)
{
	if (stream->stall.until.ns != MONO_NEVER.ns && stream->head.body != HTTP_BODY_TUNNEL &&
	    !slab_ran_short(stream->session->shared->slab))
		progress_record(&stream->stall, loop_now(stream->session->shared->loop),
				h2_write_limit(stream->session, stream->write_timeout_ms), n);
}

void h2_session_arm_write(struct h2_session *session, mono_t until)
{
	h2_session_arm(session,
		       mono_min(until, h2_in_ms(session, session->shared->limits.pressure_ms)));
}

void h2_stream_set_write_timeout(struct h2_stream *stream, int64_t timeout_ms)
{
	struct h2_session *session = stream->session;
	int64_t usual_ms = session->shared->limits.write.timeout_ms;

	stream->write_timeout_ms = timeout_ms == usual_ms ? 0 : timeout_ms;
	if (stream->write_timeout_ms && !session->write_timeout_ms)
		session->write_timeout_ms = usual_ms;
}

/* Sets the connection's write timeout to the longest of its streams, and moves its deadlines. */
static void h2_update_write_timeout(struct h2_session *session)
{
	struct progress_timer *const timers[] = { &session->write, &session->window };
	int64_t longest_ms = 0;

	if (!session->write_timeout_ms || session->state == H2_SESSION_CLOSING)
		return;
	for (size_t i = 0; i < session->n_streams; i++) {
		const struct h2_stream *stream = session->slots[i].stream;
		int64_t stream_ms = h2_write_limit(session, stream->write_timeout_ms).timeout_ms;

		if (!stream->closed)
			longest_ms = MAX(longest_ms, stream_ms);
	}
	struct progress_limit limit = h2_write_limit(session, longest_ms);

	for (size_t i = 0; i < ARRAY_LEN(timers); i++) {
		if (timers[i]->until.ns != MONO_NEVER.ns)
			timers[i]->until = mono_add_ms(
				timers[i]->until, limit.timeout_ms - session->write_timeout_ms);
	}
	session->write_timeout_ms = limit.timeout_ms;
}

void h2_arm_stall_timers(struct h2_session *session)
{
	bool shut = session->n_ready && session->send_window <= 0;

	if (shut || !sendq_empty(&session->out))
		h2_update_write_timeout(session);
	if (sendq_empty(&session->out))
		session->write.until = MONO_NEVER;
	else
		h2_session_arm_write(session, session->write.until);
	if (!shut)
		session->window.until = MONO_NEVER;
	else if (session->window.until.ns == MONO_NEVER.ns)
		progress_begin(&session->window, loop_now(session->shared->loop),
			       h2_write_limit(session, session->write_timeout_ms));
	if (shut)
		h2_session_arm_write(session, session->window.until);
}

static bool h2_is_due(const struct h2_session *session, mono_t at)
{
	return !mono_before(loop_now(session->shared->loop), at);
}

/* A write timeout shrinks to pressure_ms while blocks are scarce. */
static bool h2_write_expired(const struct h2_session *session, mono_t at, int64_t timeout_ms,
			     bool low_memory)
{
	int64_t usual_ms = h2_write_limit(session, timeout_ms).timeout_ms;
	int64_t less_ms = low_memory ? usual_ms - session->shared->limits.pressure_ms : 0;

	return at.ns != MONO_NEVER.ns && h2_is_due(session, mono_add_ms(at, -less_ms));
}

static void h2_expire_stream(struct h2_session *session, struct h2_stream *stream, bool low_memory)
{
	if (h2_write_expired(session, stream->stall.until, stream->write_timeout_ms, low_memory)) {
		h2_stream_refuse(stream, H2_CANCEL);
		session->role->on_reset(stream, session->role->write_timeout, false);
	} else if (h2_is_due(session, stream->wake_at)) {
		stream->wake_at = MONO_NEVER;
		session->role->on_timeout(stream);
	}
}

/* Resets every stalled stream, not only enough to end the shortage for a moment. */
static void h2_expire_streams(struct h2_session *session, bool low_memory)
{
	for (size_t i = 0; i < session->n_streams; i++) {
		if (!session->slots[i].stream->closed)
			h2_expire_stream(session, session->slots[i].stream, low_memory);
	}
}

void h2_send_ping(struct h2_session *session)
{
	h2_put_ping(&session->out, (const uint8_t[8]){ 0 }, false);
	h2_session_run_later(session);
}

void h2_arm_silence_timer(struct h2_session *session)
{
	int64_t silence_ms = session->shared->limits.silence_ms;

	if (!silence_ms || session->check_at.ns != MONO_NEVER.ns)
		return;
	session->check_at = h2_in_ms(session, silence_ms / TICKS_DEAD);
	h2_session_arm(session, session->check_at);
}

void h2_session_check_peer(struct h2_session *session)
{
	session->n_silent = MAX(session->n_silent, (unsigned)TICKS_PING - 1);
	h2_arm_silence_timer(session);
}

/* Once a silence has begun, it is tracked even after the last stream has ended. */
static void h2_on_silence_tick(struct h2_session *session)
{
	session->check_at = MONO_NEVER;
	if (session->state == H2_SESSION_CLOSING || session->eof ||
	    (!session->n_streams && !session->n_silent))
		return;
	if (++session->n_silent == TICKS_PING)
		h2_send_ping(session);
	if (session->n_silent == TICKS_SUSPECT && session->role->on_suspect)
		session->role->on_suspect(session);
	if (session->n_silent == TICKS_DEAD)
		h2_session_fail(session, H2_NO_ERROR, session->role->gone);
	else
		h2_arm_silence_timer(session);
}

static void h2_rearm_timer(struct h2_session *session)
{
	mono_t at = mono_min(mono_min(session->head_at, session->idle_at),
			     mono_min(session->drain_at, session->read_at));
	mono_t wait = mono_min(session->write.until, session->window.until);

	for (size_t i = 0; i < session->n_streams; i++) {
		const struct h2_stream *stream = session->slots[i].stream;
		if (stream->closed)
			continue;
		at = mono_min(at, stream->wake_at);
		wait = mono_min(wait, stream->stall.until);
	}
	session->wake_at = MONO_NEVER;
	conn_set_deadline(session->conn, MONO_NEVER);
	h2_session_arm(session, mono_min(at, session->check_at));
	if (wait.ns != MONO_NEVER.ns)
		h2_session_arm_write(session, wait);
}

static void h2_send_final_goaway(struct h2_session *session)
{
	session->drain_at = MONO_NEVER;
	session->goaway_id = session->last_peer_id;
	h2_put_goaway(&session->out, session->goaway_id, H2_NO_ERROR);
	h2_session_run_later(session);
}

void h2_on_deadline(struct conn *conn, void *arg)
{
	struct h2_session *session = OBJ_CAST(struct h2_session, arg, H2_SESSION_KIND);
	CLEANUP(h2_unref_owner) struct h2_owner_ref owner_ref = session->owner_ref;
	bool low_memory = slab_ran_short(session->shared->slab);

	h2_ref_owner(&owner_ref);
	MUST(session->conn == conn);
	if (session->state == H2_SESSION_CLOSING && h2_is_due(session, session->write.until)) {
		h2_session_end(session, session->reason);
		return;
	}
	h2_update_write_timeout(session);
	if (h2_is_due(session, session->read_at)) {
		session->read_at = MONO_NEVER;
		h2_session_run_later(session);
	}
	if (h2_is_due(session, session->check_at))
		h2_on_silence_tick(session);
	if (h2_is_due(session, session->drain_at))
		h2_send_final_goaway(session);
	if (h2_is_due(session, session->head_at))
		h2_session_fail(session, H2_NO_ERROR,
				session->role->is_server ? REASON_CLIENT_HEAD_TIMEOUT
							 : REASON_ORIGIN_FIRST_BYTE);
	else if (session->n_streams == 0 && h2_is_due(session, session->idle_at))
		h2_session_fail(session, H2_NO_ERROR, session->role->idle);
	else if (h2_write_expired(session, mono_min(session->write.until, session->window.until),
				  session->write_timeout_ms, low_memory))
		h2_session_fail(session, H2_NO_ERROR, session->role->write_timeout);
	else
		h2_expire_streams(session, low_memory);
	h2_rearm_timer(session);
}
