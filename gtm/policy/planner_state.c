/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_state: saves and loads what a restarted GTM could not learn again while cut off:
 * overrides, admission limits and latency measurements. The downtime comes from the wall clock, and
 * counts as 0 if the clock has gone back.
 */
#include "gtm/policy/planner_priv.h"

#include "proto/steering.pb-c.h"

enum { GATES_KEEP_S = 3600 };

/* ---- writing -------------------------------------------------------------------------------- */

/* Concatenated protobuf messages decode as one. */
static int add(Meridian__Logbook *logbook, struct moment moment, struct buf *out)
{
	logbook->written_s = moment.wall_ms / MS_PER_S;
	size_t len = protobuf_c_message_get_packed_size(&logbook->base);
	uint8_t *at = buf_room(out, len);

	if (!at)
		return err_new(-ENOMEM);
	buf_grew(out, door_pack(&logbook->base, at, len));
	return 0;
}

static int write_orders(const struct pilot *pilot, struct moment moment, struct buf *out)
{
	Meridian__Logbook logbook = MERIDIAN__LOGBOOK__INIT;
	CLEANUP(buf_fini) struct buf orders;

	buf_init(&orders, NOTE_MAX_BYTES);
	int r = orders_pack(&pilot->orders, moment.now, &orders);
	logbook.orders = door_lend(buf_span(&orders));
	logbook.has_orders = logbook.orders.len > 0;
	return err_pass(r < 0 ? r : add(&logbook, moment, out));
}

static int write_gates(const struct pilot *pilot, struct moment moment, struct buf *out)
{
	Meridian__Logbook logbook = MERIDIAN__LOGBOOK__INIT;

	logbook.gates = door_lend(pilot_note(pilot, NOTE_GATES));
	logbook.has_gates = logbook.gates.len > 0;
	return err_pass(add(&logbook, moment, out));
}

struct writer {
	const struct ground *ground;
	struct moment moment;
	struct buf *out;
	int r;
	struct page {
		struct digest_row rows[DIGEST_MAX_ROWS];
		size_t n;
	} pages[]; /* one for each region */
};

static void turn_page(struct writer *writer, size_t region)
{
	Meridian__Logbook logbook = MERIDIAN__LOGBOOK__INIT;
	Meridian__LogbookPage page = MERIDIAN__LOGBOOK_PAGE__INIT, *pages[] = { &page };
	CLEANUP(buf_fini) struct buf digest;

	buf_init(&digest, DIGEST_MAX_BYTES);
	if (writer->r == 0)
		writer->r =
			digest_pack(writer->pages[region].rows, writer->pages[region].n, &digest);
	writer->pages[region].n = 0;
	page.region = door_lend(span_str(writer->ground->names[region]));
	page.digest = door_lend(buf_span(&digest));
	logbook.pages = pages;
	logbook.n_pages = 1;
	if (writer->r == 0)
		writer->r = add(&logbook, writer->moment, writer->out);
}

static void write_network(const struct network *network, void *arg)
{
	struct writer *writer = arg;
	struct digest_row rows[NEAR_MAX_REGIONS];

	for (region_set left = network->weight ? network_rows(network, writer->moment.now, rows)
					       : 0;
	     left; left &= left - 1) {
		size_t region = (size_t)__builtin_ctzll(left);
		struct page *page = &writer->pages[region];

		page->rows[page->n++] = rows[region];
		if (page->n == DIGEST_MAX_ROWS)
			turn_page(writer, region);
	}
}

static int write_latency(const struct pilot *pilot, struct moment moment, struct buf *out)
{
	Meridian__Logbook cover = MERIDIAN__LOGBOOK__INIT;
	size_t n = pilot->conf->n_regions;
	CLEANUP(free_drop)
	struct writer *writer = calloc(1, sizeof(*writer) + n * sizeof(struct page));

	if (!writer)
		return err_new(-ENOMEM);
	*writer = (struct writer){ pilot->conf->ground, moment, out, add(&cover, moment, out) };
	survey_each(pilot->survey, write_network, writer);
	for (size_t i = 0; i < n; i++) {
		if (writer->pages[i].n)
			turn_page(writer, i);
	}
	return err_pass(writer->r);
}

int pilot_write(const struct pilot *pilot, enum logbook_part part, struct moment moment,
		struct buf *out)
{
	if (part == LOGBOOK_GATES)
		return err_pass(write_gates(pilot, moment, out));
	return err_pass(part == LOGBOOK_ORDERS ? write_orders(pilot, moment, out)
					       : write_latency(pilot, moment, out));
}

/* ---- reading -------------------------------------------------------------------------------- */

static bool recall_page(struct pilot *pilot, const Meridian__LogbookPage *page, mono_t written_at)
{
	struct digest_row rows[DIGEST_MAX_ROWS];
	struct survey_news news = { .region = ground_region(pilot->conf->ground,
							    door_bytes(&page->region)),
				    .teller = TELLER_RECALLED,
				    .rows = rows };

	if (!digest_unpack(door_bytes(&page->digest), rows, &news.n_rows))
		return false;
	if (news.region != NO_REGION)
		(void)survey_hear(pilot->survey, pilot->conf->ground, &news, written_at);
	return true;
}

/* The round is reset, so that the limits of any GTM that kept running win. */
static void recall_gates(struct pilot *pilot, struct span note, mono_t now)
{
	pilot_merge_gates(pilot, note, now);
	EACH_SERVICE (pilot, service) {
		service->room.round = 0;
		for (size_t i = 0; i < pilot->conf->n_regions; i++)
			service->sites[i].kept_closed[KEPT_CALM] = service->room.sites[i].closed;
	}
}

bool pilot_recall(struct pilot *pilot, struct span bytes, struct moment moment)
{
	CLEANUP(door_fini) struct door door;
	int64_t now_s = moment.wall_ms / MS_PER_S;
	bool is_whole = true;

	door_init(&door, bytes.len);
	const Meridian__Logbook *logbook =
		bytes.len ? (void *)door_unpack(&door, &meridian__logbook__descriptor, bytes)
			  : NULL;
	if (!logbook || logbook->written_s < 0)
		return false;
	int64_t away_s =
		logbook->written_s < now_s ? MIN(now_s - logbook->written_s, ORDER_MAX_S) : 0;
	mono_t written_at = mono_add_ms(moment.now, -MS_PER_S * away_s);

	orders_merge(&pilot->orders, door_bytes(&logbook->orders), written_at);
	if (logbook->has_gates && away_s < GATES_KEEP_S)
		recall_gates(pilot, door_bytes(&logbook->gates), moment.now);
	for (size_t i = 0; i < logbook->n_pages; i++)
		is_whole &= recall_page(pilot, logbook->pages[i], written_at);
	return is_whole;
}
