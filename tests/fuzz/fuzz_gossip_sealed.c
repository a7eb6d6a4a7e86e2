/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: what lies behind the group's secret: greetings, resets, and frames of a line, from somebody
 * who has the secret and nothing else. The first byte is the kind, the rest what was sealed.
 */
#include "cluster/transport/udp_session.h"
#include "core/base/must.h"
#include "core/base/obj.h"
#include "tests/fuzz/fuzz_member.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t sent_bytes;

static void on_send(void *arg, const struct addr *to, struct span packet)
{
	(void)arg;
	(void)to;
	sent_bytes += packet.len;
}

static void on_deliver(void *arg, const struct member_id *from, const struct addr *addr,
		       struct span plain)
{
	(void)arg;
	(void)from;
	(void)addr;
	(void)plain;
	UNREACHABLE(); /* the secret alone makes no session */
}

static void on_met(void *arg, const struct verified_member *other, const struct addr *addr)
{
	(void)arg;
	(void)other;
	(void)addr;
	UNREACHABLE();
}

static void on_refused(void *arg, const struct addr *by, enum envelope_hint why)
{
	(void)arg;
	(void)by;
	(void)why;
}

static void on_rejected(void *arg, const struct addr *from, enum reject why)
{
	(void)arg;
	(void)from;
	MUST(reject_name(why));
}

static const struct udp_sessions_ops out = { .send = on_send,
					     .deliver = on_deliver,
					     .established = on_met,
					     .refused = on_refused,
					     .rejected = on_rejected };

/* A packet of that kind, as long as such a one must be; 0: there is none of that kind. */
static size_t seal(const struct handshake_self *self, enum envelope_kind kind, struct span content,
		   const struct handshake *greeting, uint8_t packet[ENVELOPE_MAX_DATAGRAM_BYTES])
{
	uint8_t plain[ENVELOPE_MAX_PLAIN_BYTES] = { 0 };
	struct envelope_header header = { .kind = kind, .key_id = 1, .sender = { { 9 } } };
	size_t len =
		kind == ENVELOPE_RESET ? content.len : HANDSHAKE_BYTES - ENVELOPE_OVERHEAD_BYTES;

	if (kind != ENVELOPE_HELLO && kind != ENVELOPE_WELCOME && kind != ENVELOPE_RESET)
		return 0;
	memcpy(header.group_tag, self->keyring->group_tag, KEYRING_TAG_BYTES);
	memcpy(header.session, greeting->session, ENVELOPE_SESSION_BYTES);
	content = span_first(content, len);
	if (content.len > 0)
		memcpy(plain, content.at, content.len);
	MUST(envelope_encrypt(self->keyring, &header, span_of(plain, len), packet) == 0);
	return ENVELOPE_OVERHEAD_BYTES + len;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct handshake greeting;
	static struct udp_sessions *links;
	const struct handshake_self *self = fuzz_member_self();
	uint8_t packet[ENVELOPE_MAX_DATAGRAM_BYTES], welcome[HANDSHAKE_BYTES];
	struct verified_member other;
	struct cluster_session session;
	struct addr from;

	if (size == 0 || size > ENVELOPE_MAX_PLAIN_BYTES)
		return 0;
	MUST(addr_parse(SPAN_LIT("192.0.2.1:7946"), &from));
	if (!links) {
		MUST(udp_sessions_new(self, &out, NULL, &links) == 0);
		MUST(handshake_begin(self, 0, &greeting) == 0);
	}
	size_t len = seal(self, (enum envelope_kind)data[0], span_of(data + 1, size - 1), &greeting,
			  packet);
	if (len == 0)
		return 0;
	sent_bytes = 0;
	udp_sessions_receive(links, mono_read(), 1, &from, span_of(packet, len));
	MUST(sent_bytes <= len);
	/* Past the rate at which links answer. */
	MUST(handshake_answer(self, span_of(packet, len), 1, welcome, &session, &other) > 0);
	MUST(handshake_finish(self, &greeting, span_of(packet, len), 1, &session, &other) > 0);
	return 0;
}
