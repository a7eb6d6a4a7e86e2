/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp: lines between members on the loopback: messages, refusals, and the end of a process.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/transport/tcp_priv.h"

enum { MAX_TURNS = 2000, BIG_BYTES = 200 * 1024 };

struct world;
struct end {
	struct world *world;
	struct loop *loop;
	struct identity *identity;
	struct handshake_self self;
	struct cluster_tcp *tcp;
	int fd;
	struct addr addr;
	size_t n_messages, n_bytes;
	unsigned n_met, n_lost, n_refused, n_rejected[N_REJECTS];
	enum tcp_loss loss;
	enum envelope_hint why;
	bool echo;
};
struct world {
	char *folder;
	struct keyring keyring, other;
	struct loop *loop;
	struct end a, b, m;
};

static void on_deliver(void *arg, const struct member_id *from, const struct addr *addr,
		       struct span plain)
{
	struct end *end = arg;

	end->n_messages++;
	end->n_bytes += plain.len;
	if (end->echo)
		assert_int_equal(tcp_send(end->tcp, from, addr, plain), 0);
}

static void on_met(void *arg, const struct verified_member *other, const struct addr *addr)
{
	(void)other;
	(void)addr;
	((struct end *)arg)->n_met++;
}

static void on_lost(void *arg, const struct member_id *id, const struct addr *addr,
		    enum tcp_loss why)
{
	(void)id;
	(void)addr;
	((struct end *)arg)->n_lost++;
	((struct end *)arg)->loss = why;
}

static void on_refused(void *arg, const struct addr *by, enum envelope_hint why)
{
	(void)by;
	((struct end *)arg)->n_refused++;
	((struct end *)arg)->why = why;
}

static void on_rejected(void *arg, const struct addr *from, enum reject why)
{
	(void)from;
	((struct end *)arg)->n_rejected[why]++;
}

static const struct tcp_ops out = {
	.deliver = on_deliver,
	.established = on_met,
	.lost = on_lost,
	.refused = on_refused,
	.rejected = on_rejected,
};

static void end_start(struct end *end)
{
	assert_int_equal(cluster_tcp_new(end->loop, &end->self, end->fd, &out, end, &end->tcp), 0);
}

static void end_make(struct world *w, struct end *end, const char *name, struct keyring *keyring)
{
	struct sockaddr_in any = { .sin_family = AF_INET,
				   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(any);

	end->world = w;
	end->loop = w->loop;
	end->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(end->fd, (struct sockaddr *)&any, len), 0);
	assert_int_equal(listen(end->fd, 16), 0);
	assert_int_equal(getsockname(end->fd, (struct sockaddr *)&any, &len), 0);
	end->addr = addr_from_sockaddr((struct sockaddr *)&any, len);
	end->identity = fixture_identity(w->folder, name, keyring);
	end->self = (struct handshake_self){ .keyring = keyring, .identity = end->identity };
	end_start(end);
}

static struct world *world_make(void)
{
	struct world *w = calloc(1, sizeof(*w));

	w->folder = fixture_folder();
	w->keyring = fixture_authority(w->folder, "c");
	w->other = fixture_authority(w->folder, "c2");
	fixture_admit(w->folder, "c", "a", ROLE_EDGE);
	fixture_admit(w->folder, "c", "b", ROLE_EDGE);
	fixture_admit(w->folder, "c2", "m", ROLE_EDGE);
	assert_int_equal(loop_new("test", &w->loop), 0);
	end_make(w, &w->a, "a", &w->keyring);
	end_make(w, &w->b, "b", &w->keyring);
	end_make(w, &w->m, "m", &w->other);
	return w;
}

static void world_drop(struct world *w)
{
	struct end *const ends[] = { &w->a, &w->b, &w->m };

	for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
		cluster_tcp_free(ends[i]->tcp);
		identity_close(ends[i]->identity);
		close(ends[i]->fd);
	}
	loop_free(w->loop);
	fixture_folder_free(w->folder);
	free(w);
}

#define TURN_UNTIL(w, cond)                                                                        \
	do {                                                                                       \
		for (int turn_ = 0; turn_ < MAX_TURNS && !(cond); turn_++) {                       \
			loop_turn((w)->loop, 5);                                                   \
			tcp_tick((w)->a.tcp);                                                      \
		}                                                                                  \
		assert_true(cond);                                                                 \
	} while (0)

static const struct member_id *id_of(const struct end *end)
{
	return &end->identity->certificate.id;
}

static void messages_go_both_ways_on_one_line(void **state)
{
	struct world *w = world_make();

	(void)state;
	w->b.echo = true;
	for (int i = 0; i < 5; i++)
		assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hello")),
				 0);
	TURN_UNTIL(w, w->a.n_messages == 5);
	assert_int_equal(w->a.n_bytes, 25);
	assert_int_equal(w->a.n_met, 1);
	assert_int_equal(w->b.n_met, 1);
	world_drop(w);
}

static void large_message_arrives_whole(void **state)
{
	struct world *w = world_make();
	uint8_t *big = calloc(1, TCP_MAX_PLAIN_BYTES + 1);

	(void)state;
	w->b.echo = true;
	assert_int_equal(tcp_send(w->a.tcp, NULL, &w->b.addr, span_of(big, BIG_BYTES)), 0);
	TURN_UNTIL(w, w->a.n_messages == 1);
	assert_int_equal(w->a.n_bytes, BIG_BYTES);
	assert_int_equal(
		tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, span_of(big, TCP_MAX_PLAIN_BYTES + 1)),
		-EMSGSIZE);
	free(big);
	world_drop(w);
}

static void other_cluster_is_refused_counted_and_told(void **state)
{
	struct world *w = world_make();

	(void)state;
	assert_int_equal(tcp_send(w->m.tcp, id_of(&w->a), &w->a.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->m.n_refused == 1 && w->m.n_lost == 1);
	assert_int_equal(w->m.why, ENVELOPE_HINT_GROUP);
	assert_int_equal(w->a.n_rejected[REJECT_OTHER_GROUP], 1);
	assert_int_equal(w->a.n_messages, 0);
	world_drop(w);
}

static void any_common_secret_is_enough(void **state)
{
	struct world *w = world_make();
	struct keyring ring = w->keyring;

	(void)state;
	assert_int_equal(keyring_install(&ring, 2), 0);
	assert_int_equal(keyring_use(&ring, 2), 0);
	w->a.self.keyring = &ring;
	assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->b.n_messages == 1);
	assert_int_equal(w->a.n_refused, 0);
	assert_int_equal(w->a.n_lost, 0);
	/* Of the whole ring none fits: that is told, once. */
	tcp_forget(w->a.tcp, id_of(&w->b));
	ring.secrets[0].id = 3;
	assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->a.n_lost == 1);
	assert_int_equal(w->a.n_refused, 1);
	assert_int_equal(w->b.n_messages, 1);
	world_drop(w);
}

static void another_at_the_address_gets_nothing(void **state)
{
	struct world *w = world_make();
	const struct member_id stranger = { { 9 } };

	(void)state;
	assert_int_equal(tcp_send(w->a.tcp, &stranger, &w->b.addr, SPAN_LIT("secret")), 0);
	TURN_UNTIL(w, w->a.n_lost == 1);
	assert_int_equal(w->a.loss, TCP_REJECTED);
	assert_int_equal(w->b.n_messages, 0);
	world_drop(w);
}

static void end_of_a_kept_line_and_the_dial_behind_it_are_noticed(void **state)
{
	struct world *w = world_make();
	const struct tcp_watch keep = { *id_of(&w->b), w->b.addr };

	(void)state;
	tcp_set_watched(w->a.tcp, &keep, 1);
	TURN_UNTIL(w, w->a.n_met == 1 && w->b.n_met == 1);
	/* The process ends: its lines and its listener go. */
	cluster_tcp_free(w->b.tcp);
	w->b.tcp = NULL;
	close(w->b.fd);
	TURN_UNTIL(w, w->a.n_lost >= 2);
	assert_int_equal(w->a.loss, TCP_REFUSED);
	w->b.fd = dup(w->a.fd);
	world_drop(w);
}

static void kept_line_comes_back_with_the_member(void **state)
{
	struct world *w = world_make();
	const struct tcp_watch keep = { *id_of(&w->b), w->b.addr };

	(void)state;
	tcp_set_watched(w->a.tcp, &keep, 1);
	TURN_UNTIL(w, w->b.n_met == 1);
	cluster_tcp_free(w->b.tcp);
	end_start(&w->b);
	TURN_UNTIL(w, w->b.n_met == 2);
	tcp_set_watched(w->a.tcp, NULL, 0);
	world_drop(w);
}

static void age_line(struct end *end, int64_t ms)
{
	struct tcp_conn *line = TAILQ_FIRST(&end->tcp->conns);

	line->sent_at = line->received_at = mono_add_ms(loop_now(end->loop), -ms);
}

/* A loss is looked into by TCP: the line would be back at once, for ever. */
static void line_that_is_closed_for_idleness_is_no_loss(void **state)
{
	static const struct {
		int64_t idle_ms; /* as the other end sees it */
		unsigned n_lost;
	} rows[] = { { 179000, 0 }, { 61000, 1 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct world *w = world_make();

		assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hi")), 0);
		TURN_UNTIL(w, w->b.n_messages == 1);
		age_line(&w->a, 181000);
		age_line(&w->b, rows[i].idle_ms);
		TURN_UNTIL(w, w->b.tcp->n_conns == 0);
		assert_int_equal(w->b.n_lost, rows[i].n_lost);
		world_drop(w);
	}
}

static int stranger_connects(const struct end *to)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(connect(fd, &to->addr.any, to->addr.len), 0);
	return fd;
}

/* Who has seen a member's HELLO can say it again, but not what follows it. Nobody must take his
 * line for that member's. */
static void recorded_hello_makes_nobodys_line(void **state)
{
	struct world *w = world_make();
	struct handshake recorded;
	uint8_t frame[4 + HANDSHAKE_BYTES] = { 0, 0, HANDSHAKE_BYTES >> 8, HANDSHAKE_BYTES & 255 };

	(void)state;
	assert_int_equal(handshake_begin(&w->b.self, 0, &recorded), 0);
	memcpy(frame + 4, recorded.hello, HANDSHAKE_BYTES);
	int fd = stranger_connects(&w->a);
	assert_int_equal(write(fd, frame, sizeof(frame)), sizeof(frame));
	uint8_t welcome[sizeof(frame)];
	ssize_t n = 0;
	TURN_UNTIL(w, n > 0 || (n = recv(fd, welcome, sizeof(welcome), MSG_DONTWAIT)) > 0);
	assert_int_equal(n, sizeof(frame)); /* and no longer than what he sent */
	assert_int_equal(w->a.n_met, 0);
	assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("for b")), 0);
	TURN_UNTIL(w, w->b.n_messages == 1);
	assert_int_equal(recv(fd, welcome, sizeof(welcome), MSG_DONTWAIT), -1);
	close(fd);
	/* It is good for one answer. */
	fd = stranger_connects(&w->a);
	assert_int_equal(write(fd, frame, sizeof(frame)), sizeof(frame));
	TURN_UNTIL(w, w->a.n_rejected[REJECT_REPLAYED] == 1);
	close(fd);
	world_drop(w);
}

/* Lines on which nothing is said, as many as are let in: members come through all the same. */
static void silent_strangers_keep_no_member_out(void **state)
{
	struct world *w = world_make();
	int fds[2 * TCP_MAX_UNVERIFIED];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(fds); i++) {
		fds[i] = stranger_connects(&w->a);
		TURN_UNTIL(w, true);
		loop_turn(w->loop, 0);
	}
	TURN_UNTIL(w, w->a.n_rejected[REJECT_BUSY] >= TCP_MAX_UNVERIFIED);
	assert_int_equal(tcp_send(w->b.tcp, id_of(&w->a), &w->a.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->a.n_messages == 1);
	for (size_t i = 0; i < ARRAY_LEN(fds); i++)
		close(fds[i]);
	world_drop(w);
}

static void line_ends_with_the_certificate(void **state)
{
	struct world *w = world_make();

	(void)state;
	assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->b.n_messages == 1);
	TAILQ_FIRST(&w->a.tcp->conns)->certificate.not_after_s = 1;
	TURN_UNTIL(w, w->a.n_rejected[REJECT_CERTIFICATE] == 1);
	world_drop(w);
}

static void one_member_cannot_take_all_lines(void **state)
{
	struct world *w = world_make();
	struct tcp_conn *line;

	(void)state;
	for (unsigned i = 1; i <= 20; i++) {
		assert_int_equal(tcp_conn_connect(w->a.tcp, id_of(&w->b), &w->b.addr, &line), 0);
		TURN_UNTIL(w, w->b.n_met == i);
	}
	assert_int_equal(w->b.tcp->n_conns, 8);
	assert_int_equal(tcp_send(w->a.tcp, id_of(&w->b), &w->b.addr, SPAN_LIT("hello")), 0);
	TURN_UNTIL(w, w->b.n_messages == 1);
	world_drop(w);
}

static void garbage_ends_the_line(void **state)
{
	struct world *w = world_make();
	static const char frames[][8] = { "\0\0\0\x05hel", "\xff\xff\xff\xffx", "\0\0\xff\0xyz" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(frames); i++) {
		int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

		assert_int_equal(connect(fd, &w->a.addr.any, w->a.addr.len), 0);
		assert_int_equal(write(fd, frames[i], 8), 8);
		TURN_UNTIL(w, w->a.n_rejected[REJECT_MALFORMED] == i + 1);
		close(fd);
	}
	world_drop(w);
}

static struct tcp_conn *first_conn(const struct end *end)
{
	return TAILQ_FIRST(&end->tcp->conns);
}

static void send_text(struct end *from, const struct end *to)
{
	assert_int_equal(tcp_send(from->tcp, id_of(to), &to->addr, SPAN_LIT("hello")), 0);
}

static struct world *connected_world(void)
{
	struct world *w = world_make();

	send_text(&w->a, &w->b);
	TURN_UNTIL(w, w->b.n_messages == 1);
	return w;
}

static void skip_to_packet(struct world *w, uint64_t counter)
{
	first_conn(&w->a)->session.next_counter = counter;
	first_conn(&w->b)->session.window.next = counter;
}

static void ephemeral_key_without_member_key_opens_no_connection(void **state)
{
	struct world *w = world_make();
	struct identity without_key = *w->a.identity;

	(void)state;
	send_text(&w->a, &w->b);
	TURN_UNTIL(w, first_conn(&w->a)->state == TCP_AWAIT_WELCOME);
	without_key.key = w->m.identity->key;
	w->a.self.identity = &without_key;
	TURN_UNTIL(w, w->b.n_met + w->b.n_rejected[REJECT_FORGED] > 0);
	assert_int_equal(w->b.n_met + w->b.n_messages, 0);
	world_drop(w);
}

static void missing_frame_ends_the_connection(void **state)
{
	struct world *w = connected_world();

	(void)state;
	first_conn(&w->a)->session.next_counter++;
	send_text(&w->a, &w->b);
	TURN_UNTIL(w, w->b.n_messages == 2 || w->b.n_rejected[REJECT_REPLAYED] == 1);
	assert_int_equal(w->b.n_messages, 1);
	world_drop(w);
}

static void rekeying_loses_no_message_and_reports_no_loss(void **state)
{
	struct world *w = connected_world();
	const struct tcp_watch a = { *id_of(&w->a), w->a.addr }, b = { *id_of(&w->b), w->b.addr };

	(void)state;
	tcp_set_watched(w->a.tcp, &b, 1);
	tcp_set_watched(w->b.tcp, &a, 1);
	skip_to_packet(w, 1 << 22);
	for (size_t i = 1; i <= 50; i++) {
		send_text(&w->a, &w->b);
		send_text(&w->b, &w->a);
		TURN_UNTIL(w, w->a.n_messages == i && w->b.n_messages == i + 1);
		tcp_tick(w->b.tcp);
	}
	assert_int_equal(w->b.n_met, 2);
	age_line(&w->a, 179000);
	age_line(&w->b, 179000);
	assert_int_equal(tcp_send(w->a.tcp, NULL, &w->b.addr, SPAN_LIT("by address")), 0);
	send_text(&w->b, &w->a);
	TURN_UNTIL(w, w->a.tcp->n_conns == 1 && w->b.tcp->n_conns == 1);
	assert_true(first_conn(&w->a)->is_watched);
	assert_int_equal(w->a.n_lost + w->b.n_lost, 0);
	world_drop(w);
}

static void failed_rekeying_keeps_the_connection_until_its_keys_expire(void **state)
{
	struct world *w = connected_world();
	struct tcp_conn *conn = first_conn(&w->a);

	(void)state;
	assert_int_equal(shutdown(w->b.fd, SHUT_RDWR), 0);
	conn->session.started_at = mono_add_ms(loop_now(w->loop), -SESSION_REKEY_MS);
	TURN_UNTIL(w, mono_before(loop_now(w->loop), conn->rekey_at) && w->a.tcp->n_conns == 1);
	send_text(&w->a, &w->b);
	TURN_UNTIL(w, w->b.n_messages == 2);
	assert_int_equal(w->a.n_lost, 0);
	skip_to_packet(w, 1 << 23);
	TURN_UNTIL(w, w->a.tcp->n_conns == 0);
	world_drop(w);
}

static void connections_of_one_age_do_not_rekey_together(void **state)
{
	enum { N_CONNS = 40, AGE_MS = 47 * 60000 };
	struct world *w = world_make();
	unsigned n_rekeyed = 0;

	(void)state;
	for (size_t i = 1; i <= N_CONNS; i++) {
		send_text(&w->a, &w->b);
		TURN_UNTIL(w, w->b.n_messages == i);
		first_conn(&w->a)->session.started_at = mono_add_ms(loop_now(w->loop), -AGE_MS);
		tcp_tick(w->a.tcp);
		n_rekeyed += w->a.tcp->n_conns == 2;
		tcp_forget(w->a.tcp, id_of(&w->b));
	}
	assert_in_range(n_rekeyed, 1, N_CONNS - 1);
	world_drop(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_go_both_ways_on_one_line),
		cmocka_unit_test(large_message_arrives_whole),
		cmocka_unit_test(other_cluster_is_refused_counted_and_told),
		cmocka_unit_test(any_common_secret_is_enough),
		cmocka_unit_test(another_at_the_address_gets_nothing),
		cmocka_unit_test(end_of_a_kept_line_and_the_dial_behind_it_are_noticed),
		cmocka_unit_test(kept_line_comes_back_with_the_member),
		cmocka_unit_test(line_that_is_closed_for_idleness_is_no_loss),
		cmocka_unit_test(recorded_hello_makes_nobodys_line),
		cmocka_unit_test(silent_strangers_keep_no_member_out),
		cmocka_unit_test(line_ends_with_the_certificate),
		cmocka_unit_test(one_member_cannot_take_all_lines),
		cmocka_unit_test(garbage_ends_the_line),
		cmocka_unit_test(ephemeral_key_without_member_key_opens_no_connection),
		cmocka_unit_test(missing_frame_ends_the_connection),
		cmocka_unit_test(rekeying_loses_no_message_and_reports_no_loss),
		cmocka_unit_test(failed_rekeying_keeps_the_connection_until_its_keys_expire),
		cmocka_unit_test(connections_of_one_age_do_not_rekey_together),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
