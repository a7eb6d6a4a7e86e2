/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_compression: encodes an RRset with name compression. A name points to its longest suffix
 * that occurs in the apex or in earlier RDATA of the RRset. Only RFC 1035 types are compressed (RFC
 * 3597 4), because a resolver cannot decompress a type that it does not know.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/rrset_wire.h"
#include "gtm/zone/wire.h"

enum {
	MAX_BYTES = 65535 - 512, /* leaves space for the question and a CNAME chain */
	MAX_SEEN = 32,           /* compression targets per RRset */
	MAX_TARGET = WIRE_MAX_POINTER / 2,
};

struct rdata_layout {
	uint16_t type;
	uint8_t name_at, n_names;
	bool compress, addresses;
};

static const struct rdata_layout layouts[] = {
	{ 2, 0, 1, true, true },    /* NS */
	{ 5, 0, 1, true, false },   /* CNAME */
	{ 6, 0, 2, true, false },   /* SOA */
	{ 12, 0, 1, true, false },  /* PTR */
	{ 15, 2, 1, true, true },   /* MX */
	{ 33, 6, 1, false, true },  /* SRV, RFC 2782 */
	{ 64, 2, 1, false, true },  /* SVCB, RFC 9460 2.2 */
	{ 65, 2, 1, false, true },  /* HTTPS */
	{ 39, 0, 1, false, false }, /* DNAME, RFC 6672 2.5 */
};

static const struct rdata_layout *rdata_layout_of(uint16_t type)
{
	for (size_t i = 0; i < ARRAY_LEN(layouts); i++) {
		if (layouts[i].type == type)
			return &layouts[i];
	}
	return NULL;
}

bool rrset_wants_addresses(uint16_t type)
{
	const struct rdata_layout *layout = rdata_layout_of(type);

	return layout && layout->addresses;
}

/* A compression target: the first `written` bytes of the name are uncompressed. */
struct pointer_target {
	struct span name;
	size_t at, written;
};

struct rrset_encoder {
	const struct rrset_source *source;
	struct buf *out;
	size_t start; /* offset of the records in `out` */
	struct pointer_target seen[MAX_SEEN];
	size_t n_seen;
	struct buf names; /* of struct rrset_name */
};

struct name_suffix {
	size_t skip; /* bytes of the name before the suffix */
	size_t at;
	bool from_zone;
};

static bool find_in_apex(const struct rrset_encoder *encoder, struct span suffix, size_t *ret_at)
{
	for (struct span zone = encoder->source->zone; zone.len > 1; zone = wire_parent(zone)) {
		if (span_ieq(zone, suffix)) {
			*ret_at = encoder->source->zone.len - zone.len;
			return true;
		}
	}
	return false;
}

static bool find_in_seen(const struct rrset_encoder *encoder, struct span suffix, size_t *ret_at)
{
	for (size_t i = 0; i < encoder->n_seen; i++) {
		const struct pointer_target *seen = &encoder->seen[i];
		for (struct span name = seen->name; name.len >= suffix.len && name.len > 1;
		     name = wire_parent(name)) {
			size_t before = seen->name.len - name.len;
			if (before >= seen->written)
				break;
			if (span_ieq(name, suffix)) {
				*ret_at = seen->at + before;
				return true;
			}
		}
	}
	return false;
}

/* Finds the longest suffix to point to. Without one, skip is the name's length. */
static struct name_suffix find_suffix(const struct rrset_encoder *encoder, struct span name)
{
	for (struct span suffix = name; suffix.len > 1; suffix = wire_parent(suffix)) {
		struct name_suffix found = { .skip = name.len - suffix.len };
		found.from_zone = find_in_apex(encoder, suffix, &found.at);
		if (found.from_zone || find_in_seen(encoder, suffix, &found.at))
			return found;
	}
	return (struct name_suffix){ .skip = name.len };
}

static void encode_name(struct rrset_encoder *encoder, struct span name, bool compress)
{
	struct rrset_name entry = { .at = (uint16_t)(encoder->out->len - encoder->start) };
	struct name_suffix suffix =
		compress ? find_suffix(encoder, name) : (struct name_suffix){ .skip = name.len };
	uint8_t pointer[2];

	buf_add(encoder->out, span_first(name, suffix.skip));
	if (suffix.skip < name.len) {
		entry.pointer_at = (uint16_t)(encoder->out->len - encoder->start);
		entry.from_zone = suffix.from_zone;
		wire_put_u16(pointer, (uint32_t)(WIRE_POINTER | suffix.at));
		buf_add(encoder->out, span_of(pointer, 2));
	}
	if (compress && encoder->n_seen < MAX_SEEN && entry.at < MAX_TARGET && suffix.skip > 0)
		encoder->seen[encoder->n_seen++] =
			(struct pointer_target){ name, entry.at, suffix.skip };
	if (entry.pointer_at || rrset_wants_addresses(encoder->source->type))
		buf_add(&encoder->names, span_of(&entry, sizeof(entry)));
}

static int encode_rdata(struct rrset_encoder *encoder, const struct rdata_layout *layout,
			struct span rdata)
{
	if (!layout) {
		buf_add(encoder->out, rdata);
		return 0;
	}
	buf_add(encoder->out, span_first(rdata, layout->name_at));
	struct span rest = span_from(rdata, layout->name_at);
	for (unsigned i = 0; i < layout->n_names; i++) {
		size_t len = wire_name_len(rest);
		if (len == 0)
			return err_new(-EINVAL);
		encode_name(encoder, span_first(rest, len), layout->compress);
		rest = span_from(rest, len);
	}
	buf_add(encoder->out, rest);
	return 0;
}

static int encode_record(struct rrset_encoder *encoder, const struct rdata_layout *layout,
			 struct span rdata)
{
	struct buf *out = encoder->out;
	size_t head = out->len;

	if (out->len - encoder->start + WIRE_RECORD_HEAD + rdata.len > MAX_BYTES)
		return err_new(-EMSGSIZE);
	if (!buf_reserve(out, WIRE_RECORD_HEAD))
		return err_new(-ENOMEM);
	buf_grew(out, WIRE_RECORD_HEAD);
	int r = encode_rdata(encoder, layout, rdata);
	if (r < 0 || out->failed)
		return r < 0 ? err_pass(r) : err_new(-ENOMEM);
	wire_put_head(out->at + head, encoder->source->type, encoder->source->ttl_s,
		      out->len - head - WIRE_RECORD_HEAD);
	return 0;
}

static void pad_rrset(struct buf *out)
{
	while (!out->failed && out->len % 4)
		buf_add_byte(out, 0);
}

int rrset_build(const struct rrset_source *source, struct buf *out)
{
	const struct rdata_layout *layout = rdata_layout_of(source->type);
	struct rrset_wire head = { .type = source->type, .n_records = (uint16_t)source->n_records };
	size_t head_at = out->len;
	int r = 0;

	if (source->n_records > UINT16_MAX)
		return err_new(-EMSGSIZE);
	buf_add(out, span_of(&head, sizeof(head)));
	struct rrset_encoder encoder = { .source = source, .out = out, .start = out->len };
	buf_init(&encoder.names, SIZE_MAX);
	for (size_t i = 0; r == 0 && i < source->n_records; i++)
		r = encode_record(&encoder, layout, source->rdata[i]);
	head.len = (uint16_t)(out->len - encoder.start);
	head.n_names = (uint16_t)(encoder.names.len / sizeof(struct rrset_name));
	pad_rrset(out);
	buf_add(out, buf_span(&encoder.names));
	if (r == 0 && (out->failed || encoder.names.failed))
		r = err_new(-ENOMEM);
	if (r == 0)
		memcpy(out->at + head_at, &head, sizeof(head));
	buf_fini(&encoder.names);
	return err_pass(r);
}
