/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a datagram of gossip: as it comes from a stranger, and what lies in an envelope that
 * opened.
 */
#include "cluster/codec/purge_codec.h"
#include "cluster/codec/secrets_codec.h"
#include "cluster/codec/swim_codec.h"
#include "cluster/transport/udp_session.h"
#include "core/base/must.h"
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
	UNREACHABLE(); /* nobody here has a session */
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
	UNREACHABLE(); /* we have greeted nobody */
}

static void on_rejected(void *arg, const struct addr *from, enum reject why)
{
	(void)arg;
	(void)from;
	MUST(reject_name(why));
}

static void fuzz_links(struct span packet)
{
	static const struct udp_sessions_ops out = { .send = on_send,
						     .deliver = on_deliver,
						     .established = on_met,
						     .refused = on_refused,
						     .rejected = on_rejected };
	static struct udp_sessions *links;
	struct addr from;

	MUST(addr_parse(SPAN_LIT("192.0.2.1:7946"), &from));
	if (!links)
		MUST(udp_sessions_new(fuzz_member_self(), &out, NULL, &links) == 0);
	sent_bytes = 0;
	udp_sessions_receive(links, mono_read(), 1, &from, packet);
	MUST(sent_bytes <= packet.len);
}

/* What came in goes out and comes in again as the same bytes. */
static void fuzz_message(struct span bytes)
{
	static uint8_t first[SWIM_MAX_STREAM_BYTES], second[SWIM_MAX_STREAM_BYTES];
	struct swim_message message;
	struct pb_decoder in, out;

	pb_decoder_init(&in, SWIM_MAX_STREAM_BYTES);
	pb_decoder_init(&out, SWIM_MAX_STREAM_BYTES);
	if (swim_decode(&in, bytes, &message) == CODEC_OK) {
		MUST(swim_message_ok(&message));
		size_t len = swim_encode(&out, &message, first, sizeof(first));
		if (len > 0) {
			MUST(swim_decode(&in, span_of(first, len), &message) == CODEC_OK);
			MUST(swim_encode(&out, &message, second, sizeof(second)) == len);
			MUST(memcmp(first, second, len) == 0);
		}
	}
	pb_decoder_fini(&in);
	pb_decoder_fini(&out);
}

static void fuzz_events(struct span bytes)
{
	static uint8_t first[SWIM_MAX_STREAM_BYTES], second[SWIM_MAX_STREAM_BYTES];
	struct events_message message;
	struct pb_decoder in, out;

	pb_decoder_init(&in, SWIM_MAX_STREAM_BYTES);
	pb_decoder_init(&out, SWIM_MAX_STREAM_BYTES);
	if (events_decode(&in, bytes, &message) == CODEC_OK) {
		MUST(events_message_ok(&message));
		size_t len = events_encode(&out, &message, first, sizeof(first));
		MUST(len > 0);
		MUST(events_decode(&in, span_of(first, len), &message) == CODEC_OK);
		MUST(events_encode(&out, &message, second, sizeof(second)) == len);
		MUST(memcmp(first, second, len) == 0);
	}
	pb_decoder_fini(&in);
	pb_decoder_fini(&out);
}

static void fuzz_secrets(struct span bytes)
{
	uint8_t at[SWIM_MAX_DATAGRAM_BYTES];
	struct secrets_ring first, second;
	enum member_role role;
	struct pb_decoder door;

	pb_decoder_init(&door, SWIM_MAX_STREAM_BYTES);
	if (secrets_decode(&door, bytes, &role, &first) == CODEC_OK) {
		size_t len = secrets_encode(role, &first, at, sizeof(at));
		MUST(secrets_decode(&door, span_of(at, len), &role, &second) == CODEC_OK);
		MUST(memcmp(first.keys, second.keys, sizeof(first.keys)) == 0);
	}
	pb_decoder_fini(&door);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz_secrets(span_of(data, size));
	fuzz_events(span_of(data, size));
	fuzz_links(span_of(data, size));
	fuzz_message(span_of(data, size));
	return 0;
}
