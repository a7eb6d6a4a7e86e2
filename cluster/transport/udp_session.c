/* SPDX-License-Identifier: Apache-2.0
 *
 * udp_session: keeps three tables. An established session also keeps its previous keys, for packets
 * in flight. An outgoing handshake is a HELLO that awaits its WELCOME. A pending session answers a
 * HELLO that may be a replay, so it only counts after its first data packet. Unauthenticated
 * senders get bounded state, rate-limited replies, and never more bytes than they sent.
 */
#include "cluster/transport/udp_session.h"

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

#define LINKS_KIND OBJ_KIND('l', 'n', 'k', 's')

enum {
	ADDR_KEY_BYTES = 18,
	RESET_PLAIN_BYTES = SEAL_SESSION_BYTES + 6, /* the session and a packet's counter */
	RESET_BYTES = SEAL_OVERHEAD_BYTES + RESET_PLAIN_BYTES,
	HELLO_FIRST_WAIT_MS = 100, /* doubled with each try */
	HELLO_MAX_TRIES = 5,
	HELLO_OVERDUE_MS = 1000, /* all tries take 3.1 s, and the answer may queue as long again */
	TWIN_MOVES = 5,
	LINK_IDLE_MS = 10 * 60 * 1000,
	PENDING_MS = 5000,
	NS_PER_S = 1000000000,
};

struct queued {
	STAILQ_ENTRY(queued) entry;
	mono_t at;
	size_t len;
	uint8_t bytes[];
};

struct greeting {
	UT_hash_handle hh; /* by key */
	uint8_t key[ADDR_KEY_BYTES];
	struct addr addr;
	struct member_id expected;
	bool expects;
	bool told; /* `refused` was called, which happens only once */
	struct handshake handshake;
	size_t nth_secret; /* the secret that the HELLO uses */
	unsigned n_tries;
	mono_t next_at;
	STAILQ_HEAD(, queued) queue;
	unsigned n_queued;
};

struct pending {
	TAILQ_ENTRY(pending) entry; /* oldest first */
	struct session session;
	struct proven_member other;
	uint8_t welcome[HANDSHAKE_BYTES];
	mono_t until;
};

struct link {
	UT_hash_handle hh; /* by id */
	struct member_id id;
	struct addr addr;           /* of the last send or handshake */
	struct session now, before; /* `previous` is zeroed if there is none */
	int64_t not_after_s;
	mono_t used_at;
	struct addr heard_from; /* the last packet's source and session */
	uint8_t heard_in[SEAL_SESSION_BYTES];
	unsigned n_moves; /* times that both changed together */
};

struct links {
	uint32_t kind;
	const struct handshake_self *self;
	const struct links_out *out;
	void *arg;
	struct link *links;
	struct greeting *greetings;
	TAILQ_HEAD(, pending) pending;
	size_t n_pending;
	uint8_t reset_session[SEAL_SESSION_BYTES]; /* random per process; selects the RESET key */
	uint64_t reset_counter;
	struct greeted greeted;
	int64_t answers_ns, resets_ns, hints_ns; /* state of limit_rate_take() */
};

static void links_reject(struct links *links, const struct addr *from, enum reject why)
{
	links->out->rejected(links->arg, from, why);
}

int links_new(const struct handshake_self *self, const struct links_out *out, void *arg,
	      struct links **ret_links)
{
	struct links *links = OBJ_NEW(struct links, LINKS_KIND);

	if (!links)
		return err_new(-ENOMEM);
	int r = crypto_random(links->reset_session, sizeof(links->reset_session));
	if (r < 0) {
		OBJ_FREE(links);
		return err_pass(r);
	}
	links->self = self;
	links->out = out;
	links->arg = arg;
	TAILQ_INIT(&links->pending);
	*ret_links = links;
	return 0;
}

static void link_drop(struct links *links, struct link *link)
{
	TABLE_DELETE(links->links, link);
	session_fini(&link->now);
	session_fini(&link->before);
	free(link);
}

static void greeting_drop(struct links *links, struct greeting *greeting)
{
	struct queued *queued, *next;

	TABLE_DELETE(links->greetings, greeting);
	STAILQ_FOREACH_SAFE (queued, &greeting->queue, entry, next)
		free(queued);
	handshake_wipe(&greeting->handshake);
	free(greeting);
}

static void links_pending_drop(struct links *links, struct pending *pending)
{
	TAILQ_REMOVE(&links->pending, pending, entry);
	MUST(links->n_pending > 0);
	links->n_pending--;
	session_fini(&pending->session);
	free(pending);
}

void links_free(struct links *links)
{
	struct link *link, *next_link;
	struct greeting *greeting, *next_greeting;

	if (!links)
		return;
	MUST(links->kind == LINKS_KIND);
	TABLE_FOREACH (links->links, link, next_link)
		link_drop(links, link);
	TABLE_FOREACH (links->greetings, greeting, next_greeting)
		greeting_drop(links, greeting);
	while (!TAILQ_EMPTY(&links->pending))
		links_pending_drop(links, TAILQ_FIRST(&links->pending));
	OBJ_FREE(links);
}

static struct link *link_find(struct links *links, const struct member_id *id)
{
	struct link *link;

	TABLE_FIND(links->links, span_of(id->bytes, MEMBER_ID_BYTES), link);
	return link;
}

static void make_room(struct links *links)
{
	struct link *link, *next, *oldest = NULL;

	if (TABLE_COUNT(links->links) < LINKS_MAX)
		return;
	TABLE_FOREACH (links->links, link, next) {
		if (!oldest || mono_before(link->used_at, oldest->used_at))
			oldest = link;
	}
	link_drop(links, oldest);
}

/* Takes ownership of the session, even on failure. */
static struct link *link_adopt(struct links *links, mono_t now, struct session *session,
			       const struct proven_member *other, const struct addr *addr)
{
	struct link *link = link_find(links, &session->other);

	if (link) {
		session_fini(&link->before);
		link->before = link->now;
	} else {
		make_room(links);
		link = calloc(1, sizeof(*link));
		if (link)
			link->id = session->other;
		if (!link ||
		    !TABLE_ADD(links->links, span_of(link->id.bytes, MEMBER_ID_BYTES), link)) {
			free(link);
			session_fini(session);
			return NULL;
		}
	}
	link->now = *session;
	*session = (struct session){ .key_id = 0 };
	link->addr = *addr;
	link->not_after_s = other->certificate.not_after_s;
	link->used_at = now;
	links->out->met(links->arg, other, addr);
	return link;
}

static int link_send(struct links *links, struct link *link, const struct addr *addr,
		     struct span plain)
{
	uint8_t packet[SEAL_MAX_DATAGRAM_BYTES];
	int r = session_seal(&link->now, plain, packet);

	if (r < 0)
		return err_pass(r);
	links->out->send(links->arg, addr, span_of(packet, SEAL_OVERHEAD_BYTES + plain.len));
	return 0;
}

/* ---- outgoing handshakes ---- */

static void addr_key(const struct addr *addr, uint8_t key[ADDR_KEY_BYTES])
{
	struct span ip = addr_ip(addr);
	uint16_t port = addr_port(addr);

	memset(key, 0, ADDR_KEY_BYTES);
	MUST(ip.len > 0 && ip.len <= 16);
	memcpy(key, ip.at, ip.len);
	key[16] = (uint8_t)(port >> 8);
	key[17] = (uint8_t)port;
}

static struct greeting *greeting_find(struct links *links, const struct addr *addr)
{
	uint8_t key[ADDR_KEY_BYTES];
	struct greeting *greeting;

	addr_key(addr, key);
	TABLE_FIND(links->greetings, span_of(key, sizeof(key)), greeting);
	return greeting;
}

static void greet(struct links *links, struct greeting *greeting, mono_t now)
{
	greeting->next_at = mono_add_ms(now, (int64_t)HELLO_FIRST_WAIT_MS << greeting->n_tries);
	greeting->n_tries++;
	links->out->send(links->arg, &greeting->addr,
			 span_of(greeting->handshake.hello, HANDSHAKE_BYTES));
}

static int greeting_begin(struct links *links, mono_t now, const struct member_id *to,
			  const struct addr *addr, struct greeting **ret_greeting)
{
	struct greeting *greeting = calloc(1, sizeof(*greeting));

	if (!greeting)
		return err_new(-ENOMEM);
	STAILQ_INIT(&greeting->queue);
	greeting->addr = *addr;
	greeting->expects = to != NULL;
	if (to)
		greeting->expected = *to;
	addr_key(addr, greeting->key);
	int r = handshake_begin(links->self, 0, &greeting->handshake);
	if (r == 0 &&
	    !TABLE_ADD(links->greetings, span_of(greeting->key, ADDR_KEY_BYTES), greeting))
		r = err_new(-ENOMEM);
	if (r < 0) {
		free(greeting);
		return err_pass(r);
	}
	greet(links, greeting, now);
	*ret_greeting = greeting;
	return 0;
}

static int enqueue(struct greeting *greeting, mono_t now, struct span plain)
{
	if (greeting->n_queued == LINKS_MAX_QUEUED)
		return LINKS_DROPPED;
	struct queued *queued = malloc(sizeof(*queued) + plain.len);
	if (!queued)
		return err_new(-ENOMEM);
	queued->at = now;
	queued->len = plain.len;
	if (plain.len > 0)
		memcpy(queued->bytes, plain.at, plain.len);
	STAILQ_INSERT_TAIL(&greeting->queue, queued, entry);
	greeting->n_queued++;
	return LINKS_WAITING;
}

int links_send(struct links *links, mono_t now, const struct member_id *to, const struct addr *addr,
	       struct span plain)
{
	struct link *link = to ? link_find(links, to) : NULL;

	MUST(links->kind == LINKS_KIND && plain.len <= SEAL_MAX_PLAIN_BYTES);
	if (link) {
		link->used_at = now;
		link->addr = *addr;
		int r = link_send(links, link, addr, plain);
		if (r != -EOVERFLOW)
			return r < 0 ? err_pass(r) : LINKS_SENT;
		link_drop(links, link); /* its counter is used up */
	}
	struct greeting *greeting = greeting_find(links, addr);
	if (!greeting) {
		if (TABLE_COUNT(links->greetings) >= LINKS_MAX_GREETINGS)
			return LINKS_DROPPED;
		int r = greeting_begin(links, now, to, addr, &greeting);
		if (r < 0)
			return err_pass(r);
	} else if (to && !greeting->expects) {
		greeting->expected = *to;
		greeting->expects = true;
	}
	return enqueue(greeting, now, plain);
}

static void flush(struct links *links, struct greeting *greeting, struct link *link, mono_t now)
{
	uint64_t first_counter = link->now.next_counter;
	struct queued *queued;

	if (greeting->expects && !member_id_equal(&greeting->expected, &link->id))
		return; /* another member has that address now; the messages are not for it */
	STAILQ_FOREACH (queued, &greeting->queue, entry) {
		if (mono_diff_ms(now, queued->at) <= LINKS_QUEUED_MS)
			(void)link_send(links, link, &greeting->addr,
					span_of(queued->bytes, queued->len));
	}
	/* The responder drops a session that gets no data soon, and would reject the next message.
	 */
	if (link->now.next_counter == first_counter)
		(void)link_send(links, link, &greeting->addr, SPAN_NONE);
}

static struct greeting *greeting_of_session(struct links *links, const struct seal_header *header)
{
	struct greeting *greeting, *next;

	TABLE_FOREACH (links->greetings, greeting, next) {
		if (memcmp(greeting->handshake.session, header->session, SEAL_SESSION_BYTES) == 0)
			return greeting;
	}
	return NULL;
}

static void on_welcome(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
		       const struct seal_header *header, struct span packet)
{
	struct greeting *greeting = greeting_of_session(links, header);
	struct proven_member other;
	struct session session;

	if (!greeting) {
		links_reject(links, from, REJECT_UNASKED);
		return;
	}
	int r = handshake_finish(links->self, &greeting->handshake, packet, wall_s, &session,
				 &other);
	if (r != HANDSHAKE_OK) {
		if (r > 0)
			links_reject(links, from, reject_of_handshake(r));
		return;
	}
	struct link *link = link_adopt(links, now, &session, &other, &greeting->addr);
	if (link)
		flush(links, greeting, link, now);
	greeting_drop(links, greeting);
}

/* Retries with the next secret: during key rotation or after a partition, the peer may have that
 * one but lack the one in use. */
static bool greet_otherwise(struct links *links, mono_t now, struct greeting *greeting)
{
	if (!keyring_nth(links->self->keyring, greeting->nth_secret + 1) ||
	    handshake_begin(links->self, greeting->nth_secret + 1, &greeting->handshake) < 0)
		return false;
	greeting->nth_secret++;
	greeting->n_tries = 0;
	greet(links, greeting, now);
	return true;
}

static void on_hint(struct links *links, mono_t now, const struct addr *from,
		    const struct seal_header *header)
{
	struct greeting *greeting = greeting_of_session(links, header);

	if (!greeting || header->key_id < SEAL_HINT_GROUP || header->key_id > SEAL_HINT_LAST) {
		links_reject(links, from, REJECT_UNASKED);
		return;
	}
	if (header->key_id == SEAL_HINT_SECRET && greet_otherwise(links, now, greeting))
		return;
	if (!greeting->told)
		links->out->refused(links->arg, &greeting->addr, (enum seal_hint)header->key_id);
	greeting->told = true;
}

/* True if the RESET names a recently sent packet, which a replayed one does not. */
static bool reset_is_fresh(const struct link *link, const uint8_t plain[RESET_PLAIN_BYTES])
{
	uint64_t counter = 0;

	for (size_t i = 0; i < 6; i++)
		counter = counter << 8 | plain[SEAL_SESSION_BYTES + i];
	return memcmp(plain, link->now.id, SEAL_SESSION_BYTES) == 0 &&
	       counter < link->now.next_counter &&
	       link->now.next_counter - counter <= SEAL_REPLAY_WINDOW;
}

static void on_reset(struct links *links, mono_t now, const struct addr *from,
		     const struct seal_header *header, struct span packet)
{
	struct link *link = link_find(links, &header->sender);
	uint8_t plain[RESET_PLAIN_BYTES];
	struct greeting *greeting;

	if (packet.len != RESET_BYTES || !link) {
		links_reject(links, from,
			     packet.len != RESET_BYTES ? REJECT_MALFORMED : REJECT_UNASKED);
		return;
	}
	int r = seal_open_for_group(links->self->keyring, header, packet, plain);
	if (r != SEAL_OK) {
		if (r > 0)
			links_reject(links, from, reject_of_seal(r));
		return;
	}
	if (!reset_is_fresh(link, plain)) {
		links_reject(links, from, REJECT_REPLAYED);
		return;
	}
	/* Uses the known address, not the packet's source, because any host could have relayed it.
	 */
	if (!greeting_find(links, &link->addr) &&
	    TABLE_COUNT(links->greetings) < LINKS_MAX_GREETINGS)
		(void)greeting_begin(links, now, &link->id, &link->addr, &greeting);
}

/* ---- incoming handshakes ---- */

static const struct limit_rate hint_rate = { .interval_ns = NS_PER_S / 20, .burst = 20 };
static const struct limit_rate reset_rate = { .interval_ns = NS_PER_S / 200, .burst = 200 };

static struct pending *links_pending_find(struct links *links, const struct seal_header *header)
{
	struct pending *pending;

	TAILQ_FOREACH (pending, &links->pending, entry) {
		if (memcmp(pending->session.id, header->session, SEAL_SESSION_BYTES) == 0 &&
		    member_id_equal(&pending->session.other, &header->sender))
			return pending;
	}
	return NULL;
}

static void refuse_hello(struct links *links, mono_t now, const struct addr *from,
			 const struct seal_header *header, int outcome)
{
	enum reject why = reject_of_handshake(outcome);
	int hint = reject_hint(why);

	links_reject(links, from, why);
	if (hint != 0 && limit_rate_take(&hint_rate, now, &links->hints_ns).passes) {
		uint8_t packet[SEAL_HEADER_BYTES];

		handshake_write_hint(links->self, header, (enum seal_hint)hint, packet);
		links->out->send(links->arg, from, span_of(packet, sizeof(packet)));
	}
}

/* Decides whether a HELLO gets the expensive answer, cheapest check first. */
static bool worth_an_answer(struct links *links, mono_t now, const struct addr *from,
			    const struct seal_header *header, struct span packet)
{
	int look = handshake_look(links->self, packet);

	if (look > HANDSHAKE_OK)
		refuse_hello(links, now, from, header, look);
	else if (greeted_has(&links->greeted, header->session))
		links_reject(links, from, REJECT_REPLAYED);
	else if (look < 0 || !limit_rate_take(&handshake_rate, now, &links->answers_ns).passes)
		links_reject(links, from, REJECT_BUSY);
	else
		return true;
	return false;
}

/* Returns NULL if the HELLO is refused or memory is short. */
static struct pending *answer(struct links *links, mono_t now, int64_t wall_s,
			      const struct addr *from, const struct seal_header *header,
			      struct span packet)
{
	struct pending *pending = calloc(1, sizeof(*pending));

	if (!pending)
		return NULL;
	int r = handshake_answer(links->self, packet, wall_s, pending->welcome, &pending->session,
				 &pending->other);
	if (r != HANDSHAKE_OK) {
		free(pending);
		if (r > 0)
			refuse_hello(links, now, from, header, r);
		return NULL;
	}
	greeted_add(&links->greeted, header->session);
	if (links->n_pending == LINKS_MAX_PENDING)
		links_pending_drop(links, TAILQ_FIRST(&links->pending));
	pending->until = mono_add_ms(now, PENDING_MS);
	TAILQ_INSERT_TAIL(&links->pending, pending, entry);
	links->n_pending++;
	return pending;
}

/* Answers an untrusted HELLO with a WELCOME, a hint or nothing. */
static void links_answer_hello(struct links *links, mono_t now, int64_t wall_s,
			       const struct addr *from, const struct seal_header *header,
			       struct span packet)
{
	struct pending *pending = links_pending_find(links, header);

	if (packet.len != HANDSHAKE_BYTES) {
		links_reject(links, from, REJECT_MALFORMED);
		return;
	}
	if (!pending && worth_an_answer(links, now, from, header, packet))
		pending = answer(links, now, wall_s, from, header, packet);
	if (pending)
		links->out->send(links->arg, from, span_of(pending->welcome, HANDSHAKE_BYTES));
}

/* Reports an unknown session to a peer, which may have it from before this member's restart. */
static void links_answer_reset(struct links *links, mono_t now, const struct addr *to,
			       const struct seal_header *refused, size_t refused_len)
{
	const struct keyring *keyring = links->self->keyring;
	const struct keyring_secret *theirs = keyring_find(keyring, refused->key_id);
	struct seal_header header = { .kind = SEAL_RESET,
				      .key_id = theirs ? theirs->id : keyring_nth(keyring, 0)->id };
	uint8_t plain[RESET_PLAIN_BYTES], packet[RESET_BYTES];

	if (refused_len < sizeof(packet) ||
	    !limit_rate_take(&reset_rate, now, &links->resets_ns).passes)
		return;
	memcpy(header.group_tag, keyring->group_tag, KEYRING_TAG_BYTES);
	memcpy(header.session, links->reset_session, SEAL_SESSION_BYTES);
	header.sender = links->self->identity->certificate.id;
	header.counter = links->reset_counter++;
	memcpy(plain, refused->session, SEAL_SESSION_BYTES);
	for (size_t i = 0; i < 6; i++)
		plain[SEAL_SESSION_BYTES + i] = (uint8_t)(refused->counter >> (8 * (5 - i)));
	if (seal_for_group(keyring, &header, span_of(plain, sizeof(plain)), packet) == 0)
		links->out->send(links->arg, to, span_of(packet, sizeof(packet)));
}

/* --- data ----------------------------------------------------------------------------------- */

static bool same_session(const struct session *session, const struct seal_header *header)
{
	return session->receive && memcmp(session->id, header->session, SEAL_SESSION_BYTES) == 0;
}

static int open_pending(struct links *links, mono_t now, const struct addr *from,
			const struct seal_header *header, struct span packet, uint8_t *plain)
{
	struct pending *pending = links_pending_find(links, header);

	if (!pending)
		return -ENOENT;
	int r = session_open(&pending->session, header, packet, plain);
	if (r == SEAL_OK) {
		(void)link_adopt(links, now, &pending->session, &pending->other, from);
		links_pending_drop(links, pending);
	}
	return r;
}

/* Detects two hosts with one identity. A member that moves changes address and session once, but
 * clones alternate. They may never see each other, since both are answered in one session. */
static bool shows_a_twin(struct link *link, const struct addr *from,
			 const struct seal_header *header)
{
	bool has_moved = !addr_eq(&link->heard_from, from) &&
			 memcmp(link->heard_in, header->session, SEAL_SESSION_BYTES) != 0;

	link->heard_from = *from;
	memcpy(link->heard_in, header->session, SEAL_SESSION_BYTES);
	return has_moved && ++link->n_moves % TWIN_MOVES == 0;
}

static void on_data(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
		    const struct seal_header *header, struct span packet)
{
	struct link *link = link_find(links, &header->sender);
	uint8_t plain[SEAL_MAX_PLAIN_BYTES];
	int r;

	if (link && wall_s > link->not_after_s) {
		links_reject(links, from, REJECT_CERTIFICATE);
		link_drop(links, link);
		return;
	}
	if (link && same_session(&link->now, header))
		r = session_open(&link->now, header, packet, plain);
	else if (link && same_session(&link->before, header))
		r = session_open(&link->before, header, packet, plain);
	else
		r = open_pending(links, now, from, header, packet, plain);
	if (r == -ENOENT) {
		links_reject(links, from, REJECT_NO_SESSION);
		links_answer_reset(links, now, from, header, packet.len);
	} else if (r != SEAL_OK) {
		links_reject(links, from, reject_of_seal(r));
	} else if (link && shows_a_twin(link, from, header)) {
		links_reject(links, from, REJECT_TWIN);
	} else {
		if (link)
			link->used_at = now;
		if (packet.len > SEAL_OVERHEAD_BYTES) /* an empty packet only authenticates */
			links->out->deliver(links->arg, &header->sender, from,
					    span_of(plain, packet.len - SEAL_OVERHEAD_BYTES));
	}
}

bool links_is_overdue(struct span packet, int64_t waited_ms)
{
	struct seal_header header;

	return waited_ms > HELLO_OVERDUE_MS && seal_read_header(packet, &header) == SEAL_OK &&
	       header.kind == SEAL_HELLO;
}

void links_receive(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
		   struct span packet)
{
	struct seal_header header;

	MUST(links->kind == LINKS_KIND);
	int r = packet.len > SEAL_MAX_DATAGRAM_BYTES ? SEAL_MALFORMED
						     : seal_read_header(packet, &header);
	if (r != SEAL_OK) {
		links_reject(links, from, reject_of_seal(r));
		return;
	}
	switch (header.kind) {
	case SEAL_HELLO:
		links_answer_hello(links, now, wall_s, from, &header, packet);
		return;
	case SEAL_WELCOME:
		on_welcome(links, now, wall_s, from, &header, packet);
		return;
	case SEAL_DATA:
		on_data(links, now, wall_s, from, &header, packet);
		return;
	case SEAL_RESET:
		on_reset(links, now, from, &header, packet);
		return;
	case SEAL_HINT:
		on_hint(links, now, from, &header);
		return;
	}
	UNREACHABLE();
}

void links_tick(struct links *links, mono_t now)
{
	struct greeting *greeting, *next_greeting;
	struct link *link, *next_link;

	MUST(links->kind == LINKS_KIND);
	TABLE_FOREACH (links->greetings, greeting, next_greeting) {
		if (mono_before(now, greeting->next_at))
			continue;
		if (greeting->n_tries >= HELLO_MAX_TRIES)
			greeting_drop(links, greeting);
		else
			greet(links, greeting, now);
	}
	while (!TAILQ_EMPTY(&links->pending) &&
	       mono_before(TAILQ_FIRST(&links->pending)->until, now))
		links_pending_drop(links, TAILQ_FIRST(&links->pending));
	TABLE_FOREACH (links->links, link, next_link) {
		if (mono_diff_ms(now, link->used_at) > LINK_IDLE_MS)
			link_drop(links, link);
	}
}

void links_forget(struct links *links, const struct member_id *member)
{
	struct link *link = link_find(links, member);
	struct pending *pending, *next;

	if (link)
		link_drop(links, link);
	TAILQ_FOREACH_SAFE (pending, &links->pending, entry, next) {
		if (member_id_equal(&pending->session.other, member))
			links_pending_drop(links, pending);
	}
}
