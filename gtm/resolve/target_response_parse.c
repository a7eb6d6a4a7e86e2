/* SPDX-License-Identifier: Apache-2.0
 *
 * target_response_parse: the answer section is read once for each CNAME, because its records may
 * come in any order. Records of other owners are ignored.
 */
#include "gtm/resolve/target_response_parse.h"

#include "core/base/obj.h"
#include "core/net/resolver.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/zone/wire.h"

enum { IS_RESPONSE = 0x8000, IS_TRUNCATED = 0x200, HAS_RECURSION = 0x80, RCODE_BITS = 0xf };
enum { NO_ERROR = 0, NAME_ERROR = 3, INTERNET = 1, SOA_MIN_BYTES = 22 };

struct response_record {
	size_t owner_at, rdata_at;
	uint16_t type; /* 0 if the class is not IN */
	uint32_t ttl_s;
	struct span rdata;
};

struct response_reader {
	struct span message;
	struct cursor answers; /* at the first record */
	unsigned n_answers, n_authority;
	uint8_t name[WIRE_MAX_NAME]; /* the end of the chain so far */
	size_t name_len;
};

uint16_t target_family_type(enum target_family family)
{
	return family == TARGET_IPV4 ? DNS_TYPE_A : DNS_TYPE_AAAA;
}

void target_answer_add(struct target_answer *answer, enum target_family family, struct span ip)
{
	const struct addr addr = addr_from_ip(ip, 0);
	size_t at = 0;

	if (ip.len != (family == TARGET_IPV4 ? 4 : 16) || addr_ip(&addr).len != ip.len)
		return;
	while (at < answer->n_addrs && resolver_compare_addrs(&answer->addrs[at], &addr) < 0)
		at++;
	if (at == TARGET_MAX_ADDRS ||
	    (at < answer->n_addrs && addr_ip_eq(&answer->addrs[at], &addr)))
		return;
	if (answer->n_addrs < TARGET_MAX_ADDRS)
		answer->n_addrs++;
	memmove(answer->addrs + at + 1, answer->addrs + at,
		(answer->n_addrs - 1 - at) * sizeof(addr));
	answer->addrs[at] = addr;
}

static struct response_record read_response_record(struct cursor *c)
{
	struct response_record record = { .owner_at = cursor_offset(c) };

	wire_skip_name(c);
	record.type = cursor_u16(c);
	if (cursor_u16(c) != INTERNET)
		record.type = 0;
	record.ttl_s = cursor_u32(c);
	if (record.ttl_s > INT32_MAX) /* RFC 2181 8 */
		record.ttl_s = 0;
	size_t len = cursor_u16(c);
	record.rdata_at = cursor_offset(c);
	record.rdata = cursor_bytes(c, len);
	return record;
}

static bool is_chain_end(const struct response_reader *reader, size_t name_at)
{
	uint8_t name[WIRE_MAX_NAME];
	size_t len = wire_read_name(reader->message, name_at, name);

	return span_eq(span_of(name, len), span_of(reader->name, reader->name_len));
}

/* Adds the addresses of the current name. Returns the offset of its CNAME's target, or 0. */
static size_t read_owned_records(const struct response_reader *reader, enum target_family family,
				 struct target_answer *answer)
{
	struct cursor c = reader->answers;

	for (unsigned i = 0; i < reader->n_answers && !c.failed; i++) {
		const struct response_record record = read_response_record(&c);
		bool is_cname = record.type == DNS_TYPE_CNAME;
		if ((!is_cname && record.type != target_family_type(family)) ||
		    !is_chain_end(reader, record.owner_at))
			continue;
		answer->ttl_s = MIN(answer->ttl_s, record.ttl_s);
		if (is_cname)
			return record.rdata_at;
		target_answer_add(answer, family, record.rdata);
	}
	return 0;
}

/* Sets the TTL of RFC 2308 5 if there is an SOA. False if a record is cut off. */
static bool read_negative_ttl(const struct response_reader *reader, uint32_t *ret_ttl_s)
{
	struct cursor c = reader->answers;

	for (unsigned i = 0; i < reader->n_answers + reader->n_authority && !c.failed; i++) {
		const struct response_record record = read_response_record(&c);
		if (i >= reader->n_answers && record.type == DNS_TYPE_SOA &&
		    record.rdata.len >= SOA_MIN_BYTES)
			*ret_ttl_s = MIN(record.ttl_s,
					 wire_get_u32(record.rdata.at + record.rdata.len - 4));
	}
	return !c.failed;
}

static bool follow_response_chain(struct response_reader *reader, enum target_family family,
				  struct target_answer *answer)
{
	for (unsigned i = 0; i <= TARGET_MAX_CHAIN && reader->name_len; i++) {
		size_t target_at = read_owned_records(reader, family, answer);
		if (!target_at)
			return true;
		answer->n_addrs = 0;
		reader->name_len = wire_read_name(reader->message, target_at, reader->name);
	}
	return false;
}

bool target_response_parse(struct span message, struct span name, enum target_family family,
			   struct target_answer *ret_answer)
{
	struct response_reader reader = { .message = message, .name_len = name.len };
	struct cursor c = cursor_over(message);
	uint32_t negative_ttl_s = UINT32_MAX;

	memcpy(reader.name, name.at, name.len);
	cursor_skip(&c, 2);
	unsigned flags = cursor_u16(&c), rcode = flags & RCODE_BITS, n_questions = cursor_u16(&c);
	reader.n_answers = cursor_u16(&c);
	reader.n_authority = cursor_u16(&c);
	cursor_skip(&c, 2);
	wire_skip_name(&c);
	uint16_t type = cursor_u16(&c);
	cursor_skip(&c, 2);
	reader.answers = c;
	*ret_answer = (struct target_answer){ .state = TARGET_OK, .ttl_s = TARGET_MAX_TTL_S };
	if (c.failed || (flags & (IS_RESPONSE | IS_TRUNCATED)) != IS_RESPONSE ||
	    (rcode != NO_ERROR && rcode != NAME_ERROR) || n_questions != 1 ||
	    type != target_family_type(family) || !is_chain_end(&reader, WIRE_QUESTION_AT) ||
	    !read_negative_ttl(&reader, &negative_ttl_s) ||
	    !follow_response_chain(&reader, family, ret_answer))
		return false;
	if (rcode == NAME_ERROR) {
		ret_answer->state = TARGET_NXDOMAIN;
		ret_answer->n_addrs = 0;
	}
	if (ret_answer->n_addrs)
		return true;
	bool has_soa = negative_ttl_s != UINT32_MAX;
	ret_answer->ttl_s =
		MIN(ret_answer->ttl_s, has_soa ? negative_ttl_s : (uint32_t)TARGET_NEGATIVE_TTL_S);
	/* Otherwise this is a referral, or a chain that the server did not follow. */
	return has_soa || flags & HAS_RECURSION;
}
