/* SPDX-License-Identifier: Apache-2.0
 *
 * udp_session: keeps three tables. An established session also keeps its previous keys, for packets
 * in flight. An outgoing handshake is a HELLO that awaits its WELCOME. A pending session answers a
 * HELLO that may be a replay, so it only counts after its confirmation. Unauthenticated
 * senders get bounded state, rate-limited replies, and never more bytes than they sent.
 */
#include "cluster/transport/udp_session.h"

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

#define UDP_SESSIONS_KIND OBJ_KIND('l', 'n', 'k', 's')

enum {
	ADDR_KEY_BYTES = 18,
	RESET_PLAIN_BYTES = ENVELOPE_SESSION_BYTES + 6, /* the session and a packet's counter */
	RESET_BYTES = ENVELOPE_OVERHEAD_BYTES + RESET_PLAIN_BYTES,
	HELLO_FIRST_WAIT_MS = 100, /* doubled with each try */
	HELLO_MAX_TRIES = 5,
	HELLO_OVERDUE_MS = 1000, /* all tries take 3.1 s, and the answer may queue as long again */
	CLONE_MOVES = 5,
	UDP_SESSION_IDLE_MS = 10 * 60 * 1000,
	PENDING_MS = 5000,
	MAX_EARLY_MESSAGES = 64, /* per pending session */
	/* Simultaneous handshakes leave two sessions in use, and two more may replace them. */
	KEPT_SESSIONS = 4,
	REPLACED_KEYS_MS = 30000,
	NS_PER_S = 1000000000,
};

struct queued_message {
	STAILQ_ENTRY(queued_message) entry;
	mono_t at;
	size_t len;
	uint8_t bytes[];
};

STAILQ_HEAD(message_queue, queued_message);

struct udp_handshake {
	UT_hash_handle hh; /* by key */
	uint8_t key[ADDR_KEY_BYTES];
	struct addr addr;
	struct member_id expected;
	bool expects;
	bool was_refused; /* `refused` was called, which happens only once */
	struct handshake handshake;
	size_t nth_secret; /* the secret that the HELLO uses */
	int64_t presented_until_s;
	unsigned n_tries;
	mono_t next_at;
	struct message_queue queue;
	unsigned n_queued;
};

struct pending_session {
	TAILQ_ENTRY(pending_session) entry; /* oldest first */
	struct cluster_session session;
	struct verified_member peer;
	uint8_t welcome[HANDSHAKE_BYTES];
	int64_t presented_until_s;
	mono_t until;
	struct message_queue early; /* arrived before the confirmation */
	unsigned n_early;
};

struct udp_session {
	UT_hash_handle hh; /* by id */
	struct member_id id;
	struct addr addr; /* of the last send or handshake */
	/* The first is the newest, and is used for sending. Unused ones have no keys. */
	struct cluster_session keys[KEPT_SESSIONS];
	unsigned n_confirms; /* retransmissions since the last handshake */
	struct certificate certificate;
	int64_t presented_until_s; /* the expiry of this member's certificate, as the peer knows it
				    */
	mono_t used_at;
	struct addr last_source; /* the last packet's source and session */
	uint8_t last_session[ENVELOPE_SESSION_BYTES];
	unsigned n_moves; /* times that both changed together */
};

struct udp_sessions {
	uint32_t kind;
	const struct handshake_self *self;
	const struct udp_sessions_ops *ops;
	void *arg;
	struct udp_session *by_id;
	struct udp_handshake *handshakes;
	TAILQ_HEAD(, pending_session) pending;
	size_t n_pending;
	uint8_t reset_session[ENVELOPE_SESSION_BYTES]; /* random per process; selects the RESET key
							*/
	uint64_t reset_counter;
	struct hello_cache hello_cache;
	int64_t answers_ns, resets_ns, hints_ns; /* state of gcra_take() */
};

static void udp_reject(struct udp_sessions *sessions, const struct addr *from, enum reject reason)
{
	sessions->ops->rejected(sessions->arg, from, reason);
}

int udp_sessions_new(const struct handshake_self *self, const struct udp_sessions_ops *ops,
		     void *arg, struct udp_sessions **ret_sessions)
{
	struct udp_sessions *sessions = OBJ_NEW(struct udp_sessions, UDP_SESSIONS_KIND);

	if (!sessions)
		return err_new(-ENOMEM);
	int r = crypto_random(sessions->reset_session, sizeof(sessions->reset_session));
	if (r < 0) {
		OBJ_FREE(sessions);
		return err_pass(r);
	}
	sessions->self = self;
	sessions->ops = ops;
	sessions->arg = arg;
	TAILQ_INIT(&sessions->pending);
	*ret_sessions = sessions;
	return 0;
}

static void udp_session_drop(struct udp_sessions *sessions, struct udp_session *peer)
{
	TABLE_DELETE(sessions->by_id, peer);
	for (size_t i = 0; i < KEPT_SESSIONS; i++)
		cluster_session_fini(&peer->keys[i]);
	free(peer);
}

static void free_udp_messages(struct message_queue *queue)
{
	struct queued_message *queued, *next;

	STAILQ_FOREACH_SAFE (queued, queue, entry, next)
		free(queued);
}

static void udp_handshake_drop(struct udp_sessions *sessions, struct udp_handshake *attempt)
{
	TABLE_DELETE(sessions->handshakes, attempt);
	free_udp_messages(&attempt->queue);
	handshake_wipe(&attempt->handshake);
	free(attempt);
}

static void pending_session_drop(struct udp_sessions *sessions, struct pending_session *pending)
{
	TAILQ_REMOVE(&sessions->pending, pending, entry);
	MUST(sessions->n_pending > 0);
	sessions->n_pending--;
	free_udp_messages(&pending->early);
	cluster_session_fini(&pending->session);
	free(pending);
}

void udp_sessions_free(struct udp_sessions *sessions)
{
	struct udp_session *peer, *next_peer;
	struct udp_handshake *attempt, *next_attempt;

	if (!sessions)
		return;
	MUST(sessions->kind == UDP_SESSIONS_KIND);
	TABLE_FOREACH (sessions->by_id, peer, next_peer)
		udp_session_drop(sessions, peer);
	TABLE_FOREACH (sessions->handshakes, attempt, next_attempt)
		udp_handshake_drop(sessions, attempt);
	while (!TAILQ_EMPTY(&sessions->pending))
		pending_session_drop(sessions, TAILQ_FIRST(&sessions->pending));
	OBJ_FREE(sessions);
}

static struct udp_session *udp_session_find(struct udp_sessions *sessions,
					    const struct member_id *id)
{
	struct udp_session *peer;

	TABLE_FIND(sessions->by_id, span_of(id->bytes, MEMBER_ID_BYTES), peer);
	return peer;
}

static void evict_lru_session(struct udp_sessions *sessions)
{
	struct udp_session *peer, *next, *oldest = NULL;

	if (TABLE_COUNT(sessions->by_id) < UDP_MAX_SESSIONS)
		return;
	TABLE_FOREACH (sessions->by_id, peer, next) {
		if (!oldest || mono_before(peer->used_at, oldest->used_at))
			oldest = peer;
	}
	udp_session_drop(sessions, oldest);
}

/* Takes ownership of the session, even on failure. */
static struct udp_session *udp_session_adopt(struct udp_sessions *sessions, mono_t now,
					     struct cluster_session *session,
					     const struct verified_member *member,
					     const struct addr *addr, int64_t presented_until_s)
{
	struct udp_session *peer = udp_session_find(sessions, &session->peer);

	if (peer) {
		cluster_session_fini(&peer->keys[KEPT_SESSIONS - 1]);
		memmove(peer->keys + 1, peer->keys, sizeof(peer->keys) - sizeof(peer->keys[0]));
	} else {
		evict_lru_session(sessions);
		peer = calloc(1, sizeof(*peer));
		if (peer)
			peer->id = session->peer;
		if (!peer ||
		    !TABLE_ADD(sessions->by_id, span_of(peer->id.bytes, MEMBER_ID_BYTES), peer)) {
			free(peer);
			cluster_session_fini(session);
			return NULL;
		}
	}
	peer->keys[0] = *session;
	peer->keys[0].started_at = now;
	peer->n_confirms = 0;
	*session = (struct cluster_session){ .key_id = 0 };
	peer->addr = *addr;
	peer->certificate = member->certificate;
	peer->presented_until_s = presented_until_s;
	peer->used_at = now;
	sessions->ops->established(sessions->arg, member, addr);
	return peer;
}

static int udp_session_send(struct udp_sessions *sessions, struct cluster_session *keys,
			    const struct addr *addr, struct span plain)
{
	uint8_t packet[ENVELOPE_MAX_DATAGRAM_BYTES];
	int r = session_encrypt(keys, plain, packet);

	if (r < 0)
		return err_pass(r);
	sessions->ops->send(sessions->arg, addr,
			    span_of(packet, ENVELOPE_OVERHEAD_BYTES + plain.len));
	return 0;
}

/* ---- outgoing handshakes ---- */

static void udp_handshake_key(const struct addr *addr, uint8_t key[ADDR_KEY_BYTES])
{
	struct span ip = addr_ip(addr);
	uint16_t port = addr_port(addr);

	memset(key, 0, ADDR_KEY_BYTES);
	MUST(ip.len > 0 && ip.len <= 16);
	memcpy(key, ip.at, ip.len);
	key[16] = (uint8_t)(port >> 8);
	key[17] = (uint8_t)port;
}

static struct udp_handshake *udp_handshake_find(struct udp_sessions *sessions,
						const struct addr *addr)
{
	uint8_t key[ADDR_KEY_BYTES];
	struct udp_handshake *attempt;

	udp_handshake_key(addr, key);
	TABLE_FIND(sessions->handshakes, span_of(key, sizeof(key)), attempt);
	return attempt;
}

static void send_udp_hello(struct udp_sessions *sessions, struct udp_handshake *attempt, mono_t now)
{
	attempt->next_at = mono_add_ms(now, (int64_t)HELLO_FIRST_WAIT_MS << attempt->n_tries);
	attempt->n_tries++;
	sessions->ops->send(sessions->arg, &attempt->addr,
			    span_of(attempt->handshake.hello, HANDSHAKE_BYTES));
}

static int udp_handshake_start(struct udp_sessions *sessions, mono_t now,
			       const struct member_id *to, const struct addr *addr,
			       struct udp_handshake **ret_attempt)
{
	struct udp_handshake *attempt = calloc(1, sizeof(*attempt));

	if (!attempt)
		return err_new(-ENOMEM);
	STAILQ_INIT(&attempt->queue);
	attempt->addr = *addr;
	attempt->presented_until_s = handshake_self_until_s(sessions->self);
	attempt->expects = to != NULL;
	if (to)
		attempt->expected = *to;
	udp_handshake_key(addr, attempt->key);
	int r = handshake_begin(sessions->self, 0, &attempt->handshake);
	if (r == 0 &&
	    !TABLE_ADD(sessions->handshakes, span_of(attempt->key, ADDR_KEY_BYTES), attempt))
		r = err_new(-ENOMEM);
	if (r < 0) {
		free(attempt);
		return err_pass(r);
	}
	send_udp_hello(sessions, attempt, now);
	*ret_attempt = attempt;
	return 0;
}

/* Starts a handshake that will replace the session, which stays in use until then. */
static void udp_session_rekey(struct udp_sessions *sessions, mono_t now,
			      const struct udp_session *peer)
{
	struct udp_handshake *attempt;

	if (!udp_handshake_find(sessions, &peer->addr) &&
	    TABLE_COUNT(sessions->handshakes) < UDP_MAX_HANDSHAKES)
		(void)udp_handshake_start(sessions, now, &peer->id, &peer->addr, &attempt);
}

static int queue_udp_message(struct message_queue *queue, mono_t now, struct span plain)
{
	struct queued_message *queued = malloc(sizeof(*queued) + plain.len);
	if (!queued)
		return err_new(-ENOMEM);
	queued->at = now;
	queued->len = plain.len;
	if (plain.len > 0)
		memcpy(queued->bytes, plain.at, plain.len);
	STAILQ_INSERT_TAIL(queue, queued, entry);
	return UDP_QUEUED;
}

int udp_sessions_send(struct udp_sessions *sessions, mono_t now, const struct member_id *to,
		      const struct addr *addr, struct span plain)
{
	struct udp_session *peer = to ? udp_session_find(sessions, to) : NULL;

	MUST(sessions->kind == UDP_SESSIONS_KIND && plain.len <= ENVELOPE_MAX_PLAIN_BYTES);
	if (peer) {
		peer->used_at = now;
		peer->addr = *addr;
		/* The peer ends the session when the certificate that it has seen expires. */
		if (peer->presented_until_s != handshake_self_until_s(sessions->self) ||
		    session_needs_rekey(&peer->keys[0], now))
			udp_session_rekey(sessions, now, peer);
		int r = udp_session_send(sessions, &peer->keys[0], addr, plain);
		return r < 0 ? err_pass(r) : UDP_SENT;
	}
	struct udp_handshake *attempt = udp_handshake_find(sessions, addr);
	if (!attempt) {
		if (TABLE_COUNT(sessions->handshakes) >= UDP_MAX_HANDSHAKES)
			return UDP_DROPPED;
		int r = udp_handshake_start(sessions, now, to, addr, &attempt);
		if (r < 0)
			return err_pass(r);
	} else if (to && !attempt->expects) {
		attempt->expected = *to;
		attempt->expects = true;
	}
	if (attempt->n_queued == UDP_MAX_QUEUED)
		return UDP_DROPPED;
	attempt->n_queued++;
	return queue_udp_message(&attempt->queue, now, plain);
}

static void flush_udp_queue(struct udp_sessions *sessions, struct udp_handshake *attempt,
			    struct udp_session *peer, mono_t now)
{
	struct cluster_session *keys = &peer->keys[0];
	struct queued_message *queued;

	(void)udp_session_send(sessions, keys, &attempt->addr, handshake_confirmation(keys));
	if (attempt->expects && !member_id_equal(&attempt->expected, &peer->id))
		return; /* another member has that address now; the messages are not for it */
	STAILQ_FOREACH (queued, &attempt->queue, entry) {
		if (mono_diff_ms(now, queued->at) <= UDP_QUEUE_TIMEOUT_MS)
			(void)udp_session_send(sessions, keys, &attempt->addr,
					       span_of(queued->bytes, queued->len));
	}
}

static struct udp_handshake *udp_handshake_by_session(struct udp_sessions *sessions,
						      const struct envelope_header *header)
{
	struct udp_handshake *attempt, *next;

	TABLE_FOREACH (sessions->handshakes, attempt, next) {
		if (memcmp(attempt->handshake.session, header->session, ENVELOPE_SESSION_BYTES) ==
		    0)
			return attempt;
	}
	return NULL;
}

static void on_udp_welcome(struct udp_sessions *sessions, mono_t now, int64_t wall_s,
			   const struct addr *from, const struct envelope_header *header,
			   struct span packet)
{
	struct udp_handshake *attempt = udp_handshake_by_session(sessions, header);
	struct verified_member member;
	struct cluster_session session;

	if (!attempt) {
		udp_reject(sessions, from, REJECT_UNSOLICITED);
		return;
	}
	int r = handshake_finish(sessions->self, &attempt->handshake, packet, wall_s, &session,
				 &member);
	if (r != HANDSHAKE_OK) {
		if (r > 0)
			udp_reject(sessions, from, reject_of_handshake(r));
		return;
	}
	struct udp_session *peer = udp_session_adopt(sessions, now, &session, &member,
						     &attempt->addr, attempt->presented_until_s);
	if (peer)
		flush_udp_queue(sessions, attempt, peer, now);
	udp_handshake_drop(sessions, attempt);
}

/* Retries with the next secret: during key rotation or after a partition, the peer may have that
 * one but lack the one in use. */
static bool hello_next_secret(struct udp_sessions *sessions, mono_t now,
			      struct udp_handshake *attempt)
{
	if (!keyring_nth(sessions->self->keyring, attempt->nth_secret + 1) ||
	    handshake_begin(sessions->self, attempt->nth_secret + 1, &attempt->handshake) < 0)
		return false;
	attempt->nth_secret++;
	attempt->n_tries = 0;
	send_udp_hello(sessions, attempt, now);
	return true;
}

static void on_udp_hint(struct udp_sessions *sessions, mono_t now, const struct addr *from,
			const struct envelope_header *header)
{
	struct udp_handshake *attempt = udp_handshake_by_session(sessions, header);

	if (!attempt || header->key_id < ENVELOPE_HINT_GROUP ||
	    header->key_id > ENVELOPE_HINT_LAST) {
		udp_reject(sessions, from, REJECT_UNSOLICITED);
		return;
	}
	if (header->key_id == ENVELOPE_HINT_SECRET && hello_next_secret(sessions, now, attempt))
		return;
	if (!attempt->was_refused)
		sessions->ops->refused(sessions->arg, &attempt->addr,
				       (enum envelope_hint)header->key_id);
	attempt->was_refused = true;
}

/* True if the RESET names a recently sent packet, which a replayed one does not. */
static bool reset_is_recent(const struct udp_session *peer, const uint8_t plain[RESET_PLAIN_BYTES])
{
	uint64_t counter = 0;

	for (size_t i = 0; i < 6; i++)
		counter = counter << 8 | plain[ENVELOPE_SESSION_BYTES + i];
	return memcmp(plain, peer->keys[0].id, ENVELOPE_SESSION_BYTES) == 0 &&
	       counter < peer->keys[0].next_counter &&
	       peer->keys[0].next_counter - counter <= REPLAY_WINDOW_PACKETS;
}

static void on_udp_reset(struct udp_sessions *sessions, mono_t now, const struct addr *from,
			 const struct envelope_header *header, struct span packet)
{
	struct udp_session *peer = udp_session_find(sessions, &header->sender);
	uint8_t plain[RESET_PLAIN_BYTES];

	if (packet.len != RESET_BYTES || !peer) {
		udp_reject(sessions, from,
			   packet.len != RESET_BYTES ? REJECT_MALFORMED : REJECT_UNSOLICITED);
		return;
	}
	int r = envelope_decrypt(sessions->self->keyring, header, packet, plain);
	if (r != ENVELOPE_OK) {
		if (r > 0)
			udp_reject(sessions, from, reject_of_envelope(r));
		return;
	}
	if (!reset_is_recent(peer, plain)) {
		udp_reject(sessions, from, REJECT_REPLAYED);
		return;
	}
	/* Uses the known address, not the packet's source, because any host could have relayed it.
	 */
	udp_session_rekey(sessions, now, peer);
}

/* ---- incoming handshakes ---- */

static const struct gcra_rate hint_rate = { .interval_ns = NS_PER_S / 20, .burst = 20 };
static const struct gcra_rate reset_rate = { .interval_ns = NS_PER_S / 200, .burst = 200 };

static struct pending_session *pending_session_find(struct udp_sessions *sessions,
						    const struct envelope_header *header)
{
	struct pending_session *pending;

	TAILQ_FOREACH (pending, &sessions->pending, entry) {
		if (memcmp(pending->session.id, header->session, ENVELOPE_SESSION_BYTES) == 0 &&
		    member_id_equal(&pending->session.peer, &header->sender))
			return pending;
	}
	return NULL;
}

static void refuse_udp_hello(struct udp_sessions *sessions, mono_t now, const struct addr *from,
			     const struct envelope_header *header, int outcome)
{
	enum reject reason = reject_of_handshake(outcome);
	int hint = reject_hint(reason);

	udp_reject(sessions, from, reason);
	if (hint != 0 && gcra_take(&hint_rate, now, &sessions->hints_ns).passes) {
		uint8_t packet[ENVELOPE_HEADER_BYTES];

		handshake_write_hint(sessions->self, header, (enum envelope_hint)hint, packet);
		sessions->ops->send(sessions->arg, from, span_of(packet, sizeof(packet)));
	}
}

/* Decides whether a HELLO gets the expensive answer, cheapest check first. */
static bool admit_udp_hello(struct udp_sessions *sessions, mono_t now, const struct addr *from,
			    const struct envelope_header *header, struct span packet)
{
	int precheck = handshake_precheck(sessions->self, packet);

	if (precheck > HANDSHAKE_OK)
		refuse_udp_hello(sessions, now, from, header, precheck);
	else if (hello_cache_has(&sessions->hello_cache, header->session))
		udp_reject(sessions, from, REJECT_REPLAYED);
	else if (precheck < 0 || !gcra_take(&handshake_rate, now, &sessions->answers_ns).passes)
		udp_reject(sessions, from, REJECT_BUSY);
	else
		return true;
	return false;
}

/* Returns NULL if the HELLO is refused or memory is short. */
static struct pending_session *pending_session_new(struct udp_sessions *sessions, mono_t now,
						   int64_t wall_s, const struct addr *from,
						   const struct envelope_header *header,
						   struct span packet)
{
	struct pending_session *pending = calloc(1, sizeof(*pending));

	if (!pending)
		return NULL;
	int r = handshake_answer(sessions->self, packet, wall_s, pending->welcome,
				 &pending->session, &pending->peer);
	if (r != HANDSHAKE_OK) {
		free(pending);
		if (r > 0)
			refuse_udp_hello(sessions, now, from, header, r);
		return NULL;
	}
	hello_cache_add(&sessions->hello_cache, header->session);
	if (sessions->n_pending == UDP_MAX_PENDING)
		pending_session_drop(sessions, TAILQ_FIRST(&sessions->pending));
	pending->presented_until_s = handshake_self_until_s(sessions->self);
	STAILQ_INIT(&pending->early);
	pending->until = mono_add_ms(now, PENDING_MS);
	TAILQ_INSERT_TAIL(&sessions->pending, pending, entry);
	sessions->n_pending++;
	return pending;
}

/* Answers an untrusted HELLO with a WELCOME, a hint or nothing. */
static void on_udp_hello(struct udp_sessions *sessions, mono_t now, int64_t wall_s,
			 const struct addr *from, const struct envelope_header *header,
			 struct span packet)
{
	struct pending_session *pending = pending_session_find(sessions, header);

	if (packet.len != HANDSHAKE_BYTES) {
		udp_reject(sessions, from, REJECT_MALFORMED);
		return;
	}
	if (!pending && admit_udp_hello(sessions, now, from, header, packet))
		pending = pending_session_new(sessions, now, wall_s, from, header, packet);
	if (pending)
		sessions->ops->send(sessions->arg, from,
				    span_of(pending->welcome, HANDSHAKE_BYTES));
}

/* Reports an unknown session to a peer, which may have it from before this member's restart. */
static void send_udp_reset(struct udp_sessions *sessions, mono_t now, const struct addr *to,
			   const struct envelope_header *refused, size_t refused_len)
{
	const struct keyring *keyring = sessions->self->keyring;
	const struct keyring_secret *peer_secret = keyring_find(keyring, refused->key_id);
	struct envelope_header header = { .kind = ENVELOPE_RESET,
					  .key_id = peer_secret ? peer_secret->id
								: keyring_nth(keyring, 0)->id };
	uint8_t plain[RESET_PLAIN_BYTES], packet[RESET_BYTES];

	if (refused_len < sizeof(packet) ||
	    !gcra_take(&reset_rate, now, &sessions->resets_ns).passes)
		return;
	memcpy(header.group_tag, keyring->group_tag, KEYRING_TAG_BYTES);
	memcpy(header.session, sessions->reset_session, ENVELOPE_SESSION_BYTES);
	header.sender = sessions->self->identity->certificate.id;
	header.counter = sessions->reset_counter++;
	memcpy(plain, refused->session, ENVELOPE_SESSION_BYTES);
	for (size_t i = 0; i < 6; i++)
		plain[ENVELOPE_SESSION_BYTES + i] = (uint8_t)(refused->counter >> (8 * (5 - i)));
	if (envelope_encrypt(keyring, &header, span_of(plain, sizeof(plain)), packet) == 0)
		sessions->ops->send(sessions->arg, to, span_of(packet, sizeof(packet)));
}

/* ---- data ---- */

static struct cluster_session *udp_session_keys(struct udp_session *peer,
						const struct envelope_header *header)
{
	for (size_t i = 0; peer && i < KEPT_SESSIONS; i++) {
		struct cluster_session *keys = &peer->keys[i];

		if (keys->receive && memcmp(keys->id, header->session, ENVELOPE_SESSION_BYTES) == 0)
			return keys;
	}
	return NULL;
}

/* Detects two hosts with one identity. A member that moves changes address and session once, but
 * clones alternate. They may never see each other, since both are answered in one session. */
static bool detect_cloned_identity(struct udp_session *peer, const struct addr *from,
				   const struct envelope_header *header)
{
	bool has_moved = !addr_eq(&peer->last_source, from) &&
			 memcmp(peer->last_session, header->session, ENVELOPE_SESSION_BYTES) != 0;

	peer->last_source = *from;
	memcpy(peer->last_session, header->session, ENVELOPE_SESSION_BYTES);
	return has_moved && ++peer->n_moves % CLONE_MOVES == 0;
}

/* Looks the session up, because an earlier message may have ended it. */
static void on_udp_plaintext(struct udp_sessions *sessions, mono_t now, const struct addr *from,
			     const struct envelope_header *header, struct span plain)
{
	struct udp_session *peer = udp_session_find(sessions, &header->sender);

	if (!peer)
		return;
	if (detect_cloned_identity(peer, from, header)) {
		udp_reject(sessions, from, REJECT_DUPLICATE_ID);
		return;
	}
	peer->used_at = now;
	if (plain.len > 0 && !handshake_is_signature(plain))
		sessions->ops->deliver(sessions->arg, &header->sender, from, plain);
}

static void on_pending_plaintext(struct udp_sessions *sessions, mono_t now, const struct addr *from,
				 const struct envelope_header *header,
				 struct pending_session *pending, struct span plain)
{
	struct message_queue early = STAILQ_HEAD_INITIALIZER(early);
	struct queued_message *queued;

	if (!handshake_is_signature(plain)) {
		if (pending->n_early < MAX_EARLY_MESSAGES &&
		    queue_udp_message(&pending->early, now, plain) == UDP_QUEUED)
			pending->n_early++;
		else
			udp_reject(sessions, from, REJECT_BUSY);
		return;
	}
	if (!handshake_confirms(sessions->self, &pending->session, &pending->peer.certificate,
				plain)) {
		pending_session_drop(sessions, pending);
		udp_reject(sessions, from, REJECT_FORGED);
		return;
	}
	STAILQ_CONCAT(&early, &pending->early);
	(void)udp_session_adopt(sessions, now, &pending->session, &pending->peer, from,
				pending->presented_until_s);
	pending_session_drop(sessions, pending);
	on_udp_plaintext(sessions, now, from, header, plain);
	STAILQ_FOREACH (queued, &early, entry)
		on_udp_plaintext(sessions, now, from, header, span_of(queued->bytes, queued->len));
	free_udp_messages(&early);
}

static void on_udp_data(struct udp_sessions *sessions, mono_t now, int64_t wall_s,
			const struct addr *from, const struct envelope_header *header,
			struct span packet)
{
	struct udp_session *peer = udp_session_find(sessions, &header->sender);
	struct cluster_session *keys = udp_session_keys(peer, header);
	struct pending_session *pending = keys ? NULL : pending_session_find(sessions, header);
	size_t len = packet.len - ENVELOPE_OVERHEAD_BYTES;
	uint8_t plain[ENVELOPE_MAX_PLAIN_BYTES];

	if (peer && wall_s > peer->certificate.not_after_s) {
		udp_reject(sessions, from, REJECT_CERTIFICATE);
		udp_session_drop(sessions, peer);
		return;
	}
	if (!keys && !pending) {
		udp_reject(sessions, from, REJECT_NO_SESSION);
		send_udp_reset(sessions, now, from, header, packet.len);
		return;
	}
	int r = session_decrypt(pending ? &pending->session : keys, header, packet, plain);
	if (r != ENVELOPE_OK)
		udp_reject(sessions, from, reject_of_envelope(r));
	else if (pending)
		on_pending_plaintext(sessions, now, from, header, pending, span_of(plain, len));
	else
		on_udp_plaintext(sessions, now, from, header, span_of(plain, len));
}

bool udp_hello_is_overdue(struct span packet, int64_t waited_ms)
{
	struct envelope_header header;

	return waited_ms > HELLO_OVERDUE_MS &&
	       envelope_read_header(packet, &header) == ENVELOPE_OK &&
	       header.kind == ENVELOPE_HELLO;
}

void udp_sessions_receive(struct udp_sessions *sessions, mono_t now, int64_t wall_s,
			  const struct addr *from, struct span packet)
{
	struct envelope_header header;

	MUST(sessions->kind == UDP_SESSIONS_KIND);
	int r = packet.len > ENVELOPE_MAX_DATAGRAM_BYTES ? ENVELOPE_MALFORMED
							 : envelope_read_header(packet, &header);
	if (r != ENVELOPE_OK) {
		udp_reject(sessions, from, reject_of_envelope(r));
		return;
	}
	switch (header.kind) {
	case ENVELOPE_HELLO:
		on_udp_hello(sessions, now, wall_s, from, &header, packet);
		return;
	case ENVELOPE_WELCOME:
		on_udp_welcome(sessions, now, wall_s, from, &header, packet);
		return;
	case ENVELOPE_DATA:
		on_udp_data(sessions, now, wall_s, from, &header, packet);
		return;
	case ENVELOPE_RESET:
		on_udp_reset(sessions, now, from, &header, packet);
		return;
	case ENVELOPE_HINT:
		on_udp_hint(sessions, now, from, &header);
		return;
	}
	UNREACHABLE();
}

/* A responder drops an unconfirmed session after PENDING_MS. Any packet from the responder shows
 * that it has the confirmation. */
static void resend_confirmations(struct udp_sessions *sessions, struct udp_session *peer,
				 mono_t now)
{
	if (peer->n_confirms == HELLO_MAX_TRIES ||
	    mono_diff_ms(now, peer->keys[0].started_at) < HELLO_FIRST_WAIT_MS << peer->n_confirms)
		return;
	peer->n_confirms++;
	for (size_t i = 0; i < KEPT_SESSIONS; i++) {
		struct cluster_session *keys = &peer->keys[i];

		if (keys->send && keys->is_initiator && keys->window.next == 0 &&
		    mono_diff_ms(now, keys->started_at) < PENDING_MS)
			(void)udp_session_send(sessions, keys, &peer->addr,
					       handshake_confirmation(keys));
	}
}

/* Keeps the keys of a simultaneous handshake, because the peer may be sending with those. */
static void drop_replaced_keys(struct udp_session *peer, mono_t now)
{
	mono_t replaced_at = peer->keys[0].started_at;

	if (mono_diff_ms(now, replaced_at) < REPLACED_KEYS_MS)
		return;
	for (size_t i = 1; i < KEPT_SESSIONS && peer->keys[i].receive; i++) {
		if (mono_diff_ms(replaced_at, peer->keys[i].started_at) > REPLACED_KEYS_MS)
			cluster_session_fini(&peer->keys[i]);
	}
}

void udp_sessions_tick(struct udp_sessions *sessions, mono_t now)
{
	struct udp_handshake *attempt, *next_attempt;
	struct udp_session *peer, *next_peer;

	MUST(sessions->kind == UDP_SESSIONS_KIND);
	TABLE_FOREACH (sessions->handshakes, attempt, next_attempt) {
		if (mono_before(now, attempt->next_at))
			continue;
		if (attempt->n_tries >= HELLO_MAX_TRIES)
			udp_handshake_drop(sessions, attempt);
		else
			send_udp_hello(sessions, attempt, now);
	}
	while (!TAILQ_EMPTY(&sessions->pending) &&
	       mono_before(TAILQ_FIRST(&sessions->pending)->until, now))
		pending_session_drop(sessions, TAILQ_FIRST(&sessions->pending));
	TABLE_FOREACH (sessions->by_id, peer, next_peer) {
		if (mono_diff_ms(now, peer->used_at) > UDP_SESSION_IDLE_MS ||
		    session_is_expired(&peer->keys[0], now)) {
			udp_session_drop(sessions, peer);
			continue;
		}
		resend_confirmations(sessions, peer, now);
		drop_replaced_keys(peer, now);
	}
}

void udp_sessions_forget(struct udp_sessions *sessions, const struct member_id *member)
{
	struct udp_session *peer = udp_session_find(sessions, member);
	struct pending_session *pending, *next;

	if (peer)
		udp_session_drop(sessions, peer);
	TAILQ_FOREACH_SAFE (pending, &sessions->pending, entry, next) {
		if (member_id_equal(&pending->session.peer, member))
			pending_session_drop(sessions, pending);
	}
}

void udp_sessions_evict(struct udp_sessions *sessions, const struct member_id *id)
{
	struct udp_session *peer, *next_peer;
	struct pending_session *pending, *next;

	TABLE_FOREACH (sessions->by_id, peer, next_peer) {
		if (certificate_depends_on(&peer->certificate, id) &&
		    evictions_reject(sessions->self->evictions, &peer->certificate))
			udp_session_drop(sessions, peer);
	}
	TAILQ_FOREACH_SAFE (pending, &sessions->pending, entry, next) {
		if (certificate_depends_on(&pending->peer.certificate, id) &&
		    evictions_reject(sessions->self->evictions, &pending->peer.certificate))
			pending_session_drop(sessions, pending);
	}
}
