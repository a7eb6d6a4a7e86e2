/* SPDX-License-Identifier: Apache-2.0
 *
 * canonical: canonical form of records. ldns knows which names to convert to lower case.
 */
#include "gtm/dnssec/canonical.h"

#include <ldns/ldns.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_order.h"

enum { RECORD_HEAD = 11, WINDOW_BYTES = 32 }; /* with the root as owner */

/* RFC 4034 6.2, without HINFO and NSEC (RFC 6840 5.1). Most data has no capital letter at all. */
static bool has_capitals(uint16_t type, struct span rdata)
{
	static const uint8_t with_names[] = { 2,  3,  4,  5,  6,  7,  8,  9,  12, 14, 15,
					      17, 18, 21, 24, 26, 30, 33, 35, 36, 38, 39 };

	if (type > UINT8_MAX || !memchr(with_names, type, sizeof(with_names)))
		return false;
	for (size_t i = 0; i < rdata.len; i++) {
		if (rdata.at[i] >= 'A' && rdata.at[i] <= 'Z')
			return true;
	}
	return false;
}

static struct span join_ldns_rdata(const ldns_rr *rr, size_t len, struct arena *arena)
{
	uint8_t *bytes = arena_take_bytes(arena, len), *at = bytes;

	if (!bytes)
		return SPAN_NONE;
	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);
		memcpy(at, ldns_rdf_data(rdf), ldns_rdf_size(rdf));
		at += ldns_rdf_size(rdf);
	}
	return span_of(bytes, len);
}

struct span canon_rdata(uint16_t type, struct span rdata, struct arena *arena)
{
	size_t len = RECORD_HEAD + rdata.len, at = 0;
	ldns_rr *rr = NULL;

	if (!has_capitals(type, rdata))
		return rdata;
	uint8_t *record = arena_take_bytes(arena, len);
	if (!record)
		return SPAN_NONE;
	record[0] = 0;
	wire_put_u16(record + 1, type);
	wire_put_u16(record + 3, 1);
	wire_put_u32(record + 5, 0);
	wire_put_u16(record + 9, (uint32_t)rdata.len);
	memcpy(record + RECORD_HEAD, rdata.at, rdata.len);
	if (ldns_wire2rr(&rr, record, len, &at, LDNS_SECTION_ANSWER) != LDNS_STATUS_OK)
		/* only malformed data fails, and the zone builder reports that */
		return rdata;
	ldns_rr2canonical(rr);
	struct span lowered = join_ldns_rdata(rr, rdata.len, arena);
	ldns_rr_free(rr);
	return lowered;
}

static int compare_rdata(const void *left, const void *right)
{
	const struct span *a = left, *b = right;

	return zone_key_compare(*a, *b);
}

size_t canon_sort(struct span *rdata, size_t n)
{
	size_t n_left = 0;

	if (n > 1)
		qsort(rdata, n, sizeof(*rdata), compare_rdata);
	for (size_t i = 0; i < n; i++) {
		if (n_left == 0 || !span_eq(rdata[n_left - 1], rdata[i]))
			rdata[n_left++] = rdata[i];
	}
	return n_left;
}

static int compare_rr_types(const void *left, const void *right)
{
	const uint16_t *a = left, *b = right;

	return *a - *b;
}

size_t canon_type_maps(uint16_t *types, size_t n, uint8_t *to)
{
	uint8_t *window = NULL, *end = to;

	if (n)
		qsort(types, n, sizeof(*types), compare_rr_types);
	for (size_t i = 0; i < n; i++) {
		uint8_t low = (uint8_t)types[i];
		if (!window || window[0] != types[i] >> 8) {
			window = end;
			memset(window, 0, 2 + WINDOW_BYTES);
			window[0] = (uint8_t)(types[i] >> 8);
		}
		window[1] = (uint8_t)(low / 8 + 1);
		window[2 + low / 8] |= (uint8_t)(0x80 >> low % 8);
		end = window + 2 + window[1];
	}
	return (size_t)(end - to);
}
