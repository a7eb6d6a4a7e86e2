/* SPDX-License-Identifier: Apache-2.0
 *
 * events_wire: what goes out comes back as it was, and is no longer than the core reckons with.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/fact_codec.h"
#include "cluster/codec/purge_codec.h"

static uint8_t at[SWIM_MAX_STREAM_BYTES];

static size_t packed(const struct events_message *message)
{
	struct pb_decoder door;

	pb_decoder_init(&door, SWIM_MAX_STREAM_BYTES);
	size_t len = events_encode(&door, message, at, sizeof(at));
	pb_decoder_fini(&door);
	assert_true(len > 0);
	return len;
}

static void every_message_comes_back_and_fits(void **state)
{
	static const uint8_t text[EVENT_MAX_BYTES] = { 'u', 'g' };
	struct signed_event events[EVENTS_MAX_BATCH];
	struct events_row rows[EVENTS_MAX_ROWS];
	struct events_message came;
	struct pb_decoder door;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(events); i++)
		events[i] = (struct signed_event){ .issuer = { { 1, 2, 3, [7] = 9 } },
						   .number = INT64_MAX,
						   .previous = INT64_MAX - 1,
						   .kind = UINT32_MAX,
						   .bytes = span_of(text, sizeof(text) - i),
						   .signature = { 1, [63] = 2 } };
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		rows[i] = (struct events_row){ { { (uint8_t)i } }, INT64_MAX };
	const struct events_message push = { .kind = EVENTS_PUSH,
					     .events = events,
					     .n_events = ARRAY_LEN(events) };
	const struct events_message one = { .kind = EVENTS_PUSH, .events = events, .n_events = 1 };
	const struct events_message positions = { .kind = EVENTS_POSITIONS,
						  .reply_wanted = true,
						  .rows = rows,
						  .n_rows = ARRAY_LEN(rows) };

	assert_true(packed(&one) <= EVENTS_HEAD_BYTES + EVENT_HEAD_BYTES + sizeof(text));
	assert_true(packed(&positions) <= EVENTS_HEAD_BYTES + EVENTS_MAX_ROWS * EVENTS_ROW_BYTES);
	assert_true(packed(&positions) <= EVENTS_MAX_DATAGRAM_BYTES);

	pb_decoder_init(&door, SWIM_MAX_STREAM_BYTES);
	assert_int_equal(events_decode(&door, span_of(at, packed(&positions)), &came), CODEC_OK);
	assert_true(came.reply_wanted);
	assert_int_equal(came.n_rows, ARRAY_LEN(rows));
	assert_memory_equal(came.rows, rows, sizeof(rows));
	assert_int_equal(events_decode(&door, span_of(at, packed(&push)), &came), CODEC_OK);
	assert_int_equal(came.n_events, ARRAY_LEN(events));
	for (size_t i = 0; i < came.n_events; i++) {
		const struct signed_event *event = &came.events[i];

		assert_memory_equal(&event->issuer, &events[i].issuer, MEMBER_ID_BYTES);
		assert_true(event->number == events[i].number &&
			    event->previous == events[i].previous && event->kind == events[i].kind);
		assert_true(span_eq(event->bytes, events[i].bytes));
		assert_memory_equal(event->signature, events[i].signature, EVENT_SIGNATURE_BYTES);
	}
	pb_decoder_fini(&door);
}

static void membership_and_events_do_not_take_each_others_messages(void **state)
{
	const struct swim_message ping = { .kind = SWIM_PING, .seq = 1 };
	const struct events_message want = { .kind = EVENTS_FETCH };
	struct swim_message swim;
	struct events_message events;
	struct pb_decoder door;

	(void)state;
	pb_decoder_init(&door, SWIM_MAX_STREAM_BYTES);
	size_t len = packed(&want);
	assert_int_equal(swim_decode(&door, span_of(at, len), &swim), CODEC_UNKNOWN);
	assert_int_equal(events_decode(&door, span_of(at, len), &events), CODEC_OK);
	assert_int_equal(events_decode(&door, span_of(at, len - 1), &events), CODEC_MALFORMED);
	len = swim_encode(&door, &ping, at, sizeof(at));
	assert_int_equal(events_decode(&door, span_of(at, len), &events), CODEC_UNKNOWN);
	pb_decoder_fini(&door);
}

static void the_largest_horizon_round_trips(void **state)
{
	static struct events_row rows[EVENTS_MAX_ISSUERS];
	static uint64_t ages_ms[EVENTS_MAX_ISSUERS];
	struct events_message decoded, message = { .kind = EVENTS_HORIZON,
						   .horizon_ms = EVENTS_MAX_AGE_MS,
						   .rows = rows,
						   .ages_ms = ages_ms,
						   .n_rows = ARRAY_LEN(rows) };
	struct pb_decoder decoder;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		rows[i].number = INT64_MAX;
		ages_ms[i] = EVENTS_MAX_AGE_MS - i;
	}
	pb_decoder_init(&decoder, SWIM_MAX_DATAGRAM_BYTES + FACT_MAX_BYTES); /* as in the agent */
	assert_int_equal(events_decode(&decoder, span_of(at, packed(&message)), &decoded),
			 CODEC_OK);
	assert_int_equal(decoded.horizon_ms, message.horizon_ms);
	assert_memory_equal(decoded.ages_ms, ages_ms, sizeof(ages_ms));
	pb_decoder_fini(&decoder);
	message.n_rows = EVENTS_MAX_ROWS / 2;
	assert_true(packed(&message) <= EVENTS_MAX_DATAGRAM_BYTES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_message_comes_back_and_fits),
		cmocka_unit_test(the_largest_horizon_round_trips),
		cmocka_unit_test(membership_and_events_do_not_take_each_others_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
