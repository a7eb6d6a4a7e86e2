/* SPDX-License-Identifier: Apache-2.0
 *
 * service_codec: a page is two concatenated ServicesFact messages, which protobuf reads as one:
 * first `layout` and `more`, then the plain rows. That puts the layout at a fixed offset.
 */
#include "cluster/codec/service_codec.h"

#include <endian.h>
#include <zlib.h>

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

enum {
	LAYOUT_TAG = 2 << 3 | 1, /* field 2, fixed64 */
	LAYOUT_PAGES_MASK = 0xff,
};
_Static_assert((int)SERVICE_REPORT_MAX_NAME_BYTES == (int)FACT_NAME_MAX, "one limit");
_Static_assert(SERVICE_REPORT_MAX_BYTES / FACT_MAX_PAGES + 1024 < SWIM_MAX_FACT_BYTES,
	       "a page has room for its share, one more row and the framing");

/* ---- packing ---- */

static size_t service_rows_bytes(const struct view_service *rows, size_t n)
{
	size_t n_bytes = 0;

	for (size_t i = 0; i < n; i++)
		n_bytes += service_report_bytes(rows[i].name);
	return n_bytes;
}

static bool service_is_encodable(const struct view_service *row)
{
	return service_report_name_is_valid(row->name) && row->share_pct <= 100 &&
	       row->n_origins_up <= row->n_origins;
}

/* Returns the length written to `at`, which holds SWIM_MAX_FACT_BYTES; 0: out of memory. */
static size_t compress_service_rows(const struct view_service *rows, size_t n, uint8_t *at)
{
	uint8_t chunk[FACT_MAX_BYTES];
	uLongf len = SWIM_MAX_FACT_BYTES;
	CLEANUP(buf_fini) struct buf plain;

	buf_init(&plain, SWIM_MAX_FACT_BYTES);
	for (size_t i = 0; i < n; i += FACT_PAGE_SERVICES) {
		size_t chunk_len =
			fact_pack_services(rows + i, MIN(n - i, (size_t)FACT_PAGE_SERVICES), chunk);

		buf_add_u16(&plain, chunk_len);
		buf_add(&plain, span_of(chunk, chunk_len));
	}
	if (plain.failed || compress2(at, &len, plain.at, plain.len, Z_BEST_SPEED) != Z_OK)
		return 0;
	return len;
}

static void add_page_header(struct buf *page, uint64_t layout, const struct view_service *more,
			    size_t n_more)
{
	Meridian__ServicesFact fact = MERIDIAN__SERVICES_FACT__INIT;
	uint8_t compressed[SWIM_MAX_FACT_BYTES];

	fact.has_layout = true;
	fact.layout = layout;
	if (n_more > 0) {
		fact.has_more = true;
		fact.more = pb_borrow(
			span_of(compressed, compress_service_rows(more, n_more, compressed)));
		page->failed |= fact.more.len == 0;
	}
	uint8_t *at = buf_reserve(page, protobuf_c_message_get_packed_size(&fact.base));
	if (at)
		buf_grew(page, protobuf_c_message_pack(&fact.base, at));
}

int service_pages_pack(const struct view_service *services, size_t n,
		       struct service_pages *ret_pages)
{
	size_t n_plain = MIN(n, (size_t)FACT_MAX_SERVICES), next = n_plain;
	size_t n_bytes = service_rows_bytes(services, n);
	size_t n_pages = MAX((n_plain + FACT_PAGE_SERVICES - 1) / FACT_PAGE_SERVICES, 1U);
	uint8_t plain[FACT_MAX_BYTES];
	uint64_t layout = 0;

	ret_pages->n = 0;
	if (n > SERVICE_REPORT_MAX_SERVICES || n_bytes > SERVICE_REPORT_MAX_BYTES)
		return err_new(-E2BIG);
	for (size_t i = 0; i < n; i++) {
		if (!service_is_encodable(&services[i]))
			return err_new(-EINVAL);
		layout = hash_fixed(span_str(services[i].name), layout);
	}
	layout = (layout & ~(uint64_t)LAYOUT_PAGES_MASK) | n_pages;
	for (size_t from = 0; ret_pages->n < n_pages; from += FACT_PAGE_SERVICES) {
		struct buf *page = &ret_pages->pages[ret_pages->n++];
		size_t n_rows = MIN(n_plain - from, (size_t)FACT_PAGE_SERVICES), first = next;
		size_t used_bytes = service_rows_bytes(services + from, n_rows);

		/* Every page takes at least its share of the bytes, so no row is left over. */
		while (next < n && used_bytes * n_pages < n_bytes)
			used_bytes += service_report_bytes(services[next++].name);
		buf_init(page, SWIM_MAX_FACT_BYTES);
		if (n_pages > 1)
			add_page_header(page, layout, services + first, next - first);
		buf_add(page, span_of(plain, fact_pack_services(services + from, n_rows, plain)));
		if (page->failed)
			return err_new(-ENOMEM);
	}
	MUST(next == n);
	return 0;
}

void service_pages_fini(struct service_pages *pages)
{
	while (pages->n > 0)
		buf_fini(&pages->pages[--pages->n]);
}

/* ---- unpacking ---- */

/* 0: the report has one page, or is from a member cache of release 0.1.0. */
static uint64_t page_layout(const struct facts *facts, uint32_t page)
{
	struct span bytes = facts_bytes(facts, FACT_SERVICES + page);
	uint64_t layout = 0;

	if (bytes.len > sizeof(layout) && bytes.at[0] == LAYOUT_TAG)
		memcpy(&layout, bytes.at + 1, sizeof(layout));
	return le64toh(layout);
}

bool service_pages_are_complete(const struct facts *facts)
{
	uint64_t layout = page_layout(facts, 0);

	for (uint32_t page = 1; page < (layout & LAYOUT_PAGES_MASK); page++) {
		if (page_layout(facts, page) != layout)
			return false;
	}
	return facts_find(facts, FACT_SERVICES) != NULL;
}

static void unpack_service_rows(struct pb_decoder *decoder, struct span bytes, struct view *view,
				struct buf *rows)
{
	struct view_service chunk[FACT_PAGE_SERVICES];
	size_t n;

	if (bytes.len > 0 && fact_unpack_services(decoder, bytes, view, chunk, &n))
		buf_add(rows, span_of(chunk, n * sizeof(*chunk)));
}

static void add_compressed_rows(struct pb_decoder *decoder, struct span page, struct view *view,
				struct buf *rows)
{
	const Meridian__ServicesFact *fact =
		(void *)pb_unpack(decoder, &meridian__services_fact__descriptor, page);
	uint8_t plain[SWIM_MAX_FACT_BYTES];
	uLongf len = sizeof(plain);

	if (!fact || !fact->has_more ||
	    uncompress(plain, &len, fact->more.data, fact->more.len) != Z_OK)
		return;
	struct cursor c = cursor_over(span_of(plain, len));
	while (c.rest.len > 0 && !c.failed) {
		size_t chunk_len = cursor_u16(&c);

		unpack_service_rows(decoder, cursor_bytes(&c, chunk_len), view, rows);
	}
}

static int compare_service_rows(const void *a, const void *b)
{
	const struct view_service *x = a, *y = b;

	return strcmp(x->name, y->name);
}

bool service_pages_unpack(struct pb_decoder *decoder, const struct facts *facts, struct view *view,
			  struct view_member *out)
{
	CLEANUP(buf_fini) struct buf rows;

	buf_init(&rows, SIZE_MAX / 2); /* bounded by the size of the pages */
	for (uint32_t page = 0; page < FACT_MAX_PAGES; page++) {
		struct span bytes = facts_bytes(facts, FACT_SERVICES + page);

		unpack_service_rows(decoder, bytes, view, &rows);
		if (page_layout(facts, page) != 0)
			add_compressed_rows(decoder, bytes, view, &rows);
	}
	struct view_service *all = (void *)rows.at;
	size_t n = rows.len / sizeof(*all);

	out->n_services = 0;
	if (n == 0 || rows.failed)
		return !rows.failed;
	qsort(all, n, sizeof(*all), compare_service_rows);
	out->services = view_services(view, n);
	for (size_t i = 0; out->services && i < n; i++) {
		if (i == 0 || strcmp(all[i].name, all[i - 1].name) != 0)
			out->services[out->n_services++] = all[i];
	}
	return out->services != NULL;
}
