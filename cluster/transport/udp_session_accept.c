/* SPDX-License-Identifier: Apache-2.0
 *
 * udp_session_accept: what strangers get: at most so much a second, and never more than they sent.
 * A HELLO makes a *pending* session, which counts once a packet under its keys came: until then it
 * may have been a recording.
 */
#include "cluster/transport/udp_session_priv.h"
#include "core/base/gcra.h"

enum { PENDING_MS = 5000, NS_PER_S = 1000000000 };

static const struct limit_rate hint_rate = { .interval_ns = NS_PER_S / 20, .burst = 20 };
static const struct limit_rate reset_rate = { .interval_ns = NS_PER_S / 200, .burst = 200 };

void links_pending_drop(struct links *links, struct pending *pending)
{
	TAILQ_REMOVE(&links->pending, pending, entry);
	MUST(links->n_pending > 0);
	links->n_pending--;
	session_fini(&pending->session);
	free(pending);
}

static void send_hint(struct links *links, mono_t now, const struct addr *to,
		      const struct seal_header *hello, enum seal_hint why)
{
	struct seal_header header = { .kind = SEAL_HINT, .key_id = (uint8_t)why };
	uint8_t packet[SEAL_HEADER_BYTES];

	if (!limit_rate_take(&hint_rate, now, &links->hints_ns).passes)
		return;
	memcpy(header.group_tag, links->self->keyring->group_tag, KEYRING_TAG_BYTES);
	memcpy(header.session, hello->session, SEAL_SESSION_BYTES);
	header.sender = links->self->identity->certificate.id;
	seal_write_header(&header, packet);
	links->out->send(links->arg, to, span_of(packet, sizeof(packet)));
}

struct pending *links_pending_find(struct links *links, const struct seal_header *header)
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
	if (hint != 0)
		send_hint(links, now, from, header, (enum seal_hint)hint);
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

void links_answer_hello(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
			const struct seal_header *header, struct span packet)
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

void links_answer_reset(struct links *links, mono_t now, const struct addr *to,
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
