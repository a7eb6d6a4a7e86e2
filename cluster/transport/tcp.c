/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp: accepts, opens, watches and expires connections. tcp_conn.c runs each connection.
 */
#include "cluster/transport/tcp_priv.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum {
	QUIET_MS = 60000, /* a watched connection then sends an empty frame */
	ACCEPTS_A_TURN = 16,
	REDIAL_MOST_MS = 5000,
};

static void dial_kept(struct tcp *tcp);

const char *tcp_loss_name(enum tcp_loss loss)
{
	switch (loss) {
	case TCP_REFUSED:
		return "refused";
	case TCP_RESET:
		return "reset";
	case TCP_CLOSED:
		return "closed";
	case TCP_TIMED_OUT:
		return "timed_out";
	case TCP_REJECTED:
		return "rejected";
	}
	UNREACHABLE();
}

static void on_reaper(void *arg)
{
	struct tcp *tcp = OBJ_CAST(struct tcp, arg, TCP_KIND);
	struct tcp_line *line;

	while ((line = TAILQ_FIRST(&tcp->ended))) {
		TAILQ_REMOVE(&tcp->ended, line, entry);
		line_free(line);
	}
	/* A closed watched connection reconnects at once, which shows whether the peer is dead. */
	dial_kept(tcp);
}

/* ---- accepting and connecting ---- */

/* Compares IPv6 addresses by their /64, because one host can have all of it. */
static bool same_net(const struct tcp_line *a, const struct tcp_line *b)
{
	return span_eq(span_first(addr_ip(&a->addr), 8), span_first(addr_ip(&b->addr), 8));
}

/* At the limit of unauthenticated connections, closes the oldest of the network that has the most.
 * A client that opens silent connections therefore only displaces its own. */
static void make_room(struct tcp *tcp)
{
	struct tcp_line *strangers[TCP_MAX_STRANGERS], *line, *worst = NULL;
	size_t n = 0, most = 0;

	TAILQ_FOREACH (line, &tcp->lines, entry) {
		if (line_is_strange(line) && n < TCP_MAX_STRANGERS)
			strangers[n++] = line;
	}
	for (size_t i = 0; n == TCP_MAX_STRANGERS && i < n; i++) {
		size_t n_same = 0;

		for (size_t k = 0; k < n; k++)
			n_same += same_net(strangers[i], strangers[k]);
		if (n_same > most) {
			worst = strangers[i];
			most = n_same;
		}
	}
	if (worst)
		line_reject(worst, REJECT_BUSY);
}

static void accepted(struct tcp *tcp, int fd, const struct addr *from)
{
	make_room(tcp);
	if (tcp->n_lines >= TCP_MAX_LINES) {
		tcp->out->rejected(tcp->arg, from, REJECT_BUSY);
		close(fd);
		return;
	}
	struct tcp_line *line = line_new(tcp, from);
	if (!line) {
		close(fd);
		return;
	}
	line->state = LINE_AWAIT;
	if (conn_accept(tcp->loop, fd, from, NULL, &line_events, line, &line->conn) < 0)
		line_close(line);
	else
		line_watch(line);
}

static void on_listener(void *arg)
{
	struct tcp *tcp = OBJ_CAST(struct tcp, arg, TCP_KIND);

	for (int i = 0; i < ACCEPTS_A_TURN; i++) {
		struct sockaddr_storage from;
		socklen_t len = sizeof(from);
		int fd = accept4(tcp->listener.fd, (struct sockaddr *)&from, &len,
				 SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd < 0) {
			if (errno == EINVAL) /* shut down by a drill; retry at the next tick */
				loop_io_stop(&tcp->listener);
			else if (errno != EAGAIN && errno != ECONNABORTED && errno != EINTR)
				LOG_WARN("cluster.accept_failed", kv_err(-errno));
			return;
		}
		struct addr addr = addr_from_sockaddr((struct sockaddr *)&from, len);
		accepted(tcp, fd, &addr);
	}
}

int tcp_dial(struct tcp *tcp, const struct member_id *to, const struct addr *addr,
	     struct tcp_line **ret_line)
{
	struct conn_target target = { .addr = *addr };

	if (tcp->n_lines >= TCP_MAX_LINES)
		return err_new(-EBUSY);
	struct tcp_line *line = line_new(tcp, addr);
	if (!line)
		return err_new(-ENOMEM);
	line->dialled = true;
	if (to) {
		line->id = *to;
		line->knows_id = true;
	}
	int r = conn_connect(tcp->loop, &target, &line_events, line, &line->conn);
	if (r < 0) {
		line_close(line);
		return err_pass(r);
	}
	line_watch(line);
	*ret_line = line;
	return 0;
}

/* Prefers an open connection to one that is still connecting. */
static struct tcp_line *line_with(struct tcp *tcp, const struct member_id *id)
{
	struct tcp_line *line, *best = NULL;

	TAILQ_FOREACH (line, &tcp->lines, entry) {
		if (line->knows_id && member_id_equal(&line->id, id) &&
		    (!best || line->state == LINE_OPEN))
			best = line;
	}
	return best;
}

static struct tcp_line *line_to(struct tcp *tcp, const struct addr *addr)
{
	struct tcp_line *line;

	TAILQ_FOREACH (line, &tcp->lines, entry) {
		if (line->dialled && addr_eq(&line->addr, addr))
			return line;
	}
	return NULL;
}

int tcp_send(struct tcp *tcp, const struct member_id *to, const struct addr *addr,
	     struct span plain)
{
	struct tcp_line *line = to ? line_with(tcp, to) : line_to(tcp, addr);
	int r = 0;

	MUST(tcp->kind == TCP_KIND);
	if (plain.len > TCP_MAX_PLAIN_BYTES)
		return err_new(-EMSGSIZE);
	if (!line)
		r = tcp_dial(tcp, to, addr, &line);
	if (r < 0 || !line)
		return err_pass(r);
	return line_say(line, plain);
}

const struct certificate *tcp_certificate(const struct tcp *tcp, const struct member_id *member)
{
	const struct tcp_line *line;

	TAILQ_FOREACH (line, &tcp->lines, entry) {
		if (line->state == LINE_OPEN && member_id_equal(&line->id, member))
			return &line->certificate;
	}
	return NULL;
}

void tcp_keep(struct tcp *tcp, const struct tcp_keep *keep, size_t n)
{
	struct kept old[TCP_MAX_KEPT];
	size_t n_old = tcp->n_kept;

	MUST(n <= TCP_MAX_KEPT);
	memcpy(old, tcp->kept, sizeof(old));
	for (size_t i = 0; i < n; i++) {
		tcp->kept[i] = (struct kept){ .what = keep[i], .next_at = loop_now(tcp->loop) };
		for (size_t k = 0; k < n_old; k++) {
			if (!member_id_equal(&old[k].what.id, &keep[i].id))
				continue;
			tcp->kept[i].next_at = old[k].next_at;
			tcp->kept[i].wait_ms = old[k].wait_ms;
		}
	}
	tcp->n_kept = n;
	struct tcp_line *line;
	TAILQ_FOREACH (line, &tcp->lines, entry)
		line->kept = false;
}

static void keep_one(struct tcp *tcp, struct kept *kept)
{
	struct tcp_line *line = line_with(tcp, &kept->what.id);

	if (!line && mono_before(loop_now(tcp->loop), kept->next_at))
		return;
	if (!line && tcp_dial(tcp, &kept->what.id, &kept->what.addr, &line) < 0) {
		kept->next_at = mono_add_ms(loop_now(tcp->loop), REDIAL_MOST_MS);
		return;
	}
	line->kept = true;
	if (line->state == LINE_OPEN)
		kept->wait_ms = 0;
}

static void dial_kept(struct tcp *tcp)
{
	for (size_t i = 0; !tcp->has_hung_up && i < tcp->n_kept; i++)
		keep_one(tcp, &tcp->kept[i]);
}

static void tend(struct tcp_line *line)
{
	mono_t now = loop_now(line->tcp->loop);

	if (line->state != LINE_OPEN)
		return; /* the handshake deadline applies */
	if (loop_wall_s(line->tcp->loop) > line->certificate.not_after_s) {
		line_reject(line, REJECT_CERTIFICATE);
		return;
	}
	if (mono_diff_ms(now, line->heard_at) > LINE_IDLE_MS &&
	    mono_diff_ms(now, line->said_at) > LINE_IDLE_MS)
		line_close(line);
	else if (line->kept && mono_diff_ms(now, line->said_at) > QUIET_MS)
		(void)line_say(line, SPAN_NONE);
}

void tcp_forget(struct tcp *tcp, const struct member_id *member)
{
	struct tcp_line *line, *next;

	TAILQ_FOREACH_SAFE (line, &tcp->lines, entry, next) {
		if (member_id_equal(&line->id, member))
			line_close(line);
	}
}

void tcp_hang_up(struct tcp *tcp, bool hangs_up)
{
	struct tcp_line *line;

	while (hangs_up && !tcp->has_hung_up && (line = TAILQ_FIRST(&tcp->lines)))
		line_close(line);
	tcp->has_hung_up = hangs_up;
}

void tcp_tick(struct tcp *tcp)
{
	struct tcp_line *line, *next;

	MUST(tcp->kind == TCP_KIND);
	(void)loop_io_want(&tcp->listener, true, false);
	dial_kept(tcp);
	TAILQ_FOREACH_SAFE (line, &tcp->lines, entry, next)
		tend(line);
}

int tcp_new(struct loop *loop, const struct handshake_self *self, int listen_fd,
	    const struct tcp_out *out, void *arg, struct tcp **ret_tcp)
{
	struct tcp *tcp = OBJ_NEW(struct tcp, TCP_KIND);

	if (!tcp)
		return err_new(-ENOMEM);
	tcp->loop = loop;
	tcp->self = self;
	tcp->out = out;
	tcp->arg = arg;
	TAILQ_INIT(&tcp->lines);
	TAILQ_INIT(&tcp->ended);
	tcp->reaper = (struct loop_task){ .fn = on_reaper, .arg = tcp };
	loop_io_init(&tcp->listener, loop, listen_fd, on_listener, NULL, tcp);
	int r = loop_io_want(&tcp->listener, true, false);
	if (r < 0) {
		tcp_free(tcp);
		return err_pass(r);
	}
	*ret_tcp = tcp;
	return 0;
}

void tcp_free(struct tcp *tcp)
{
	struct tcp_line *line;

	if (!tcp)
		return;
	tcp->n_kept = 0;
	loop_io_stop(&tcp->listener);
	while ((line = TAILQ_FIRST(&tcp->lines)))
		line_close(line);
	loop_undefer(tcp->loop, &tcp->reaper);
	on_reaper(tcp);
	OBJ_FREE(tcp);
}
