/* SPDX-License-Identifier: Apache-2.0
 *
 * query_parse: one pass with a cursor. The question name cannot be compressed, as no name precedes
 * it.
 */
#include "gtm/answer/query_parse.h"

#include "core/base/cursor.h"
#include "core/base/obj.h"
#include "gtm/answer/edns.h"
#include "gtm/zone/wire.h"

enum {
	OPCODE_SHIFT = 11,
	MAX_ADDITIONAL = 8,
	QUESTION_TAIL = 4, /* type, class */
	RECORD_HEAD = 10,  /* type, class, TTL, length */
};

typedef uint8_t byte_vector __attribute__((vector_size(16)));

/* Label lengths are below 'A', so a name can be lowercased in wire form. */
static void lower_block(uint8_t *to, const uint8_t *from)
{
	byte_vector block;

	memcpy(&block, from, sizeof(block));
	block |= (byte_vector)(block - 'A' <= 'Z' - 'A') & ('a' - 'A');
	memcpy(to, &block, sizeof(block));
}

/* The last block may overlap the one before. Reading back the output in differently aligned pieces
 * instead would stall on store forwarding. */
static void copy_lowered(uint8_t *to, const uint8_t *name, size_t len)
{
	const size_t lookup = sizeof(byte_vector);

	if (len < lookup) {
		memcpy(to, name, len);
		lower_block(to, to);
		return;
	}
	for (size_t i = 0; i + lookup < len; i += lookup)
		lower_block(to + i, name + i);
	lower_block(to + len - lookup, name + len - lookup);
}

/* Skips the name at the cursor and returns its length; 0 if it is invalid. */
static size_t skip_name(struct cursor *c)
{
	size_t len = wire_name_len(c->rest);

	cursor_skip(c, len);
	c->failed |= len == 0;
	return len;
}

static bool read_question(struct cursor *c, struct query *query)
{
	const uint8_t *name = c->rest.at;
	size_t len = skip_name(c);
	struct span kind = cursor_bytes(c, QUESTION_TAIL);

	if (c->failed)
		return false;
	query->name_len = (uint8_t)len;
	query->raw_name = span_of(name, len);
	query->type = wire_get_u16(kind.at);
	query->class = wire_get_u16(kind.at + 2);
	copy_lowered(query->name, name, len);
	return true;
}

/* Not inlined, so that an ordinary query needs no buffer and no stack protector. */
__attribute__((noinline)) static struct cursor skip_compressed_name(struct cursor c,
								    struct span packet)
{
	uint8_t name[WIRE_MAX_NAME];

	c.failed |= wire_copy_name(packet, cursor_offset(&c), name) == 0;
	wire_skip_name(&c);
	return c;
}

/* Returns 0 for a compressed name. Clients such as dnspython compress the name of a TSIG key. */
static size_t skip_additional_owner(struct cursor *c, struct span packet)
{
	bool is_root = c->rest.len && c->rest.at[0] == 0; /* as for OPT */
	size_t len = is_root ? 1 : wire_name_len(c->rest);

	if (len)
		cursor_skip(c, len);
	else
		*c = skip_compressed_name(*c, packet);
	return len;
}

/* Leaves OPT to edns.c and TSIG to tsig.c, and skips other records such as SIG(0). */
static enum query_outcome read_additional(struct cursor *c, struct query *query)
{
	size_t at = cursor_offset(c);
	size_t owner_len = skip_additional_owner(c, query->packet);
	struct span head = cursor_bytes(c, RECORD_HEAD);
	if (c->failed)
		return QUERY_FORMERR;
	uint16_t type = wire_get_u16(head.at), class = wire_get_u16(head.at + 2);
	uint32_t ttl = wire_get_u32(head.at + 4);
	struct span rdata = cursor_bytes(c, wire_get_u16(head.at + 8));
	if (c->failed)
		return QUERY_FORMERR;
	if (query->signature_at)
		return QUERY_FORMERR; /* RFC 8945 5.1: TSIG must be last */
	if (type == DNS_TYPE_TSIG)
		query->signature_at = (uint16_t)at;
	if (type != DNS_TYPE_OPT)
		return QUERY_OK;
	if (query->has_edns || owner_len != 1)
		return QUERY_FORMERR;
	return edns_read_opt(class, ttl, rdata, query);
}

/* RFC 1995 3: an IXFR query carries the SOA of the client's version. */
static bool read_ixfr_soa(struct cursor *c, struct query *query)
{
	enum { NUMBERS_BYTES = 20 };

	wire_skip_name(c);
	uint16_t type = cursor_u16(c);
	cursor_skip(c, 6);
	struct span rdata = cursor_bytes(c, cursor_u16(c));
	if (c->failed || type != DNS_TYPE_SOA || rdata.len < NUMBERS_BYTES)
		return false;
	query->ixfr_serial = wire_get_u32(rdata.at + rdata.len - NUMBERS_BYTES);
	return true;
}

static enum query_outcome read_additionals(struct cursor *c, struct query *query, unsigned n)
{
	if (n > MAX_ADDITIONAL)
		return QUERY_FORMERR;
	for (; n > 0; n--) {
		enum query_outcome outcome = read_additional(c, query);
		if (outcome != QUERY_OK)
			return outcome;
	}
	return c->rest.len ? QUERY_FORMERR : QUERY_OK;
}

static enum query_outcome read_cookie_only(struct cursor *c, struct query *query, unsigned n)
{
	enum query_outcome outcome = read_additionals(c, query, n);

	if (outcome != QUERY_OK)
		return outcome;
	return query->cookie.len ? QUERY_COOKIE_ONLY : QUERY_FORMERR;
}

static void skip_records(struct cursor *c, unsigned n)
{
	for (; n > 0 && !c->failed; n--) {
		wire_skip_name(c);
		cursor_skip(c, 8);
		cursor_skip(c, cursor_u16(c));
	}
}

/* An unsupported opcode. Most have the same layout, and a client that
 * uses TSIG or EDNS expects them in the NOTIMP response too. */
static enum query_outcome read_unsupported(struct cursor *c, struct query *query,
					   unsigned n_questions, unsigned n_records,
					   unsigned n_additionals)
{
	for (; n_questions > 0 && !c->failed; n_questions--) {
		wire_skip_name(c);
		cursor_skip(c, 4);
	}
	skip_records(c, n_records);
	if (c->failed || read_additionals(c, query, n_additionals) != QUERY_OK) {
		query->has_edns = false;
		query->signature_at = 0;
	}
	return QUERY_NOTIMP;
}

/* The answer section may carry the new SOA. It is an untrusted hint (RFC 1996 3.7). */
static enum query_outcome read_notify(struct cursor *c, struct query *query, unsigned n_answers,
				      unsigned n_additionals)
{
	bool has_question = read_question(c, query);

	skip_records(c, n_answers);
	if (!has_question || c->failed || query->type != DNS_TYPE_SOA)
		return QUERY_FORMERR;
	enum query_outcome outcome = read_additionals(c, query, n_additionals);
	return outcome == QUERY_OK ? QUERY_NOTIFY : outcome;
}

/* RFC 2136 3.1.1. The records are only skipped, to reach OPT and TSIG. */
static enum query_outcome read_update(struct cursor *c, struct query *query, unsigned n_records,
				      unsigned n_additionals)
{
	bool has_zone = read_question(c, query);

	skip_records(c, n_records);
	if (!has_zone || c->failed)
		return QUERY_FORMERR;
	enum query_outcome outcome = read_additionals(c, query, n_additionals);
	if (outcome != QUERY_OK)
		return outcome;
	return query->type == DNS_TYPE_SOA ? QUERY_DEFERRED : QUERY_FORMERR;
}

/* The authority section has the sender's version, which the control thread reads. */
static enum query_outcome read_replication(struct cursor *c, struct query *query,
					   unsigned n_authorities, unsigned n_additionals)
{
	skip_records(c, n_authorities);
	enum query_outcome outcome =
		c->failed ? QUERY_FORMERR : read_additionals(c, query, n_additionals);

	return outcome == QUERY_OK ? QUERY_DEFERRED : outcome;
}

/* The counts are those of the header at `head`. */
static enum query_outcome read_other_opcode(struct cursor *c, struct query *query,
					    const uint8_t *head)
{
	unsigned n_questions = wire_get_u16(head + 4), n_answers = wire_get_u16(head + 6);
	unsigned n_records = n_answers + wire_get_u16(head + 8);
	unsigned n_additionals = wire_get_u16(head + 10);

	if (query->opcode != OPCODE_NOTIFY && query->opcode != OPCODE_UPDATE)
		return read_unsupported(c, query, n_questions, n_records, n_additionals);
	if (n_questions != 1)
		return QUERY_FORMERR;
	return query->opcode == OPCODE_NOTIFY ? read_notify(c, query, n_answers, n_additionals)
					      : read_update(c, query, n_records, n_additionals);
}

__attribute__((flatten)) enum query_outcome query_parse(struct span packet, struct query *ret_query)
{
	struct cursor c = cursor_over(packet);
	struct query *query = ret_query;

	if (packet.len < DNS_HEAD)
		return QUERY_IGNORE;
	const uint8_t *head = cursor_bytes(&c, DNS_HEAD).at;
	query->id = wire_get_u16(head);
	uint16_t flags = wire_get_u16(head + 2);
	uint16_t n_questions = wire_get_u16(head + 4);
	uint16_t n_answers = wire_get_u16(head + 6);
	uint16_t n_authorities = wire_get_u16(head + 8);
	uint16_t n_additionals = wire_get_u16(head + 10);
	if (flags & FLAG_QR)
		return QUERY_IGNORE;

	query->opcode = flags >> OPCODE_SHIFT & 15;
	query->recursion_desired = flags & FLAG_RD;
	query->name_len = 0;
	query->type = query->class = 0;
	query->has_edns = query->has_ecs = query->wants_dnssec = query->wants_nsid = false;
	query->wants_padding = query->wants_keepalive = query->compact_ok = false;
	query->is_closing = query->wants_expire = false;
	query->cookie = SPAN_NONE;
	query->packet = packet;
	query->signature_at = 0;
	query->udp_bytes = DNS_MIN_UDP;
	if (query->opcode != OPCODE_QUERY)
		return read_other_opcode(&c, query, head);
	if (n_questions > 1 || n_answers || (n_authorities && !n_questions))
		return QUERY_FORMERR;
	if (n_questions == 0)
		return read_cookie_only(&c, query, n_additionals);
	if (!read_question(&c, query))
		return QUERY_FORMERR;
	if (query->class == CLASS_REPLICATION)
		return read_replication(&c, query, n_authorities, n_additionals);
	if (n_authorities != (query->type == DNS_TYPE_IXFR) ||
	    (n_authorities && !read_ixfr_soa(&c, query)))
		return QUERY_FORMERR;
	enum query_outcome outcome = read_additionals(&c, query, n_additionals);
	if (outcome != QUERY_OK)
		return outcome;
	if (query->type == DNS_TYPE_NXNAME) /* RFC 9824 3.5 */
		return QUERY_FORMERR;
	return QUERY_OK;
}

const char *dns_rcode_text(unsigned rcode)
{
	static const char *const names[] = {
		[RCODE_NOERROR] = "NOERROR",   [RCODE_FORMERR] = "FORMERR",
		[RCODE_SERVFAIL] = "SERVFAIL", [RCODE_NXDOMAIN] = "NXDOMAIN",
		[RCODE_NOTIMP] = "NOTIMP",     [RCODE_REFUSED] = "REFUSED",
		[RCODE_YXDOMAIN] = "YXDOMAIN", [RCODE_NOTAUTH] = "NOTAUTH",
		[RCODE_BADVERS] = "BADVERS",   [RCODE_NOTZONE] = "NOTZONE",
		[RCODE_YXRRSET] = "YXRRSET",   [RCODE_NXRRSET] = "NXRRSET",
	};

	return rcode < ARRAY_LEN(names) && names[rcode] ? names[rcode] : "other";
}
