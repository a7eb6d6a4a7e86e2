/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire_build: encodes an RRset with name compression. A name points to its longest suffix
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
	MAX_TARGET = IMAGE_MAX_POINTER / 2,
};

struct data_shape {
	uint16_t type;
	uint8_t name_at, n_names;
	bool compress, addresses;
};

static const struct data_shape shapes[] = {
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

static const struct data_shape *shape_of(uint16_t type)
{
	for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
		if (shapes[i].type == type)
			return &shapes[i];
	}
	return NULL;
}

bool image_wants_addresses(uint16_t type)
{
	const struct data_shape *shape = shape_of(type);

	return shape && shape->addresses;
}

/* A compression target: the first `written` bytes of the name are uncompressed. */
struct seen {
	struct span name;
	size_t at, written;
};

struct maker {
	const struct image_source *source;
	struct buf *out;
	size_t start; /* offset of the records in `out` */
	struct seen seen[MAX_SEEN];
	size_t n_seen;
	struct buf names; /* of struct rrset_name */
};

struct end {
	size_t skip; /* bytes of the name before the suffix */
	size_t at;
	bool from_zone;
};

static bool find_in_zone(const struct maker *maker, struct span end, size_t *ret_at)
{
	for (struct span zone = maker->source->zone; zone.len > 1; zone = wire_parent(zone)) {
		if (span_ieq(zone, end)) {
			*ret_at = maker->source->zone.len - zone.len;
			return true;
		}
	}
	return false;
}

static bool find_in_seen(const struct maker *maker, struct span end, size_t *ret_at)
{
	for (size_t i = 0; i < maker->n_seen; i++) {
		const struct seen *seen = &maker->seen[i];
		for (struct span name = seen->name; name.len >= end.len && name.len > 1;
		     name = wire_parent(name)) {
			size_t before = seen->name.len - name.len;
			if (before >= seen->written)
				break;
			if (span_ieq(name, end)) {
				*ret_at = seen->at + before;
				return true;
			}
		}
	}
	return false;
}

/* Finds the longest suffix to point to. Without one, skip is the name's length. */
static struct end find_end(const struct maker *maker, struct span name)
{
	for (struct span end = name; end.len > 1; end = wire_parent(end)) {
		struct end found = { .skip = name.len - end.len };
		found.from_zone = find_in_zone(maker, end, &found.at);
		if (found.from_zone || find_in_seen(maker, end, &found.at))
			return found;
	}
	return (struct end){ .skip = name.len };
}

static void add_name(struct maker *maker, struct span name, bool compress)
{
	struct image_name entry = { .at = (uint16_t)(maker->out->len - maker->start) };
	struct end end = compress ? find_end(maker, name) : (struct end){ .skip = name.len };
	uint8_t pointer[2];

	buf_add(maker->out, span_first(name, end.skip));
	if (end.skip < name.len) {
		entry.pointer_at = (uint16_t)(maker->out->len - maker->start);
		entry.from_zone = end.from_zone;
		wire_put_u16(pointer, (uint32_t)(WIRE_POINTER | end.at));
		buf_add(maker->out, span_of(pointer, 2));
	}
	if (compress && maker->n_seen < MAX_SEEN && entry.at < MAX_TARGET && end.skip > 0)
		maker->seen[maker->n_seen++] = (struct seen){ name, entry.at, end.skip };
	if (entry.pointer_at || image_wants_addresses(maker->source->type))
		buf_add(&maker->names, span_of(&entry, sizeof(entry)));
}

static int add_data(struct maker *maker, const struct data_shape *shape, struct span rdata)
{
	if (!shape) {
		buf_add(maker->out, rdata);
		return 0;
	}
	buf_add(maker->out, span_first(rdata, shape->name_at));
	struct span rest = span_from(rdata, shape->name_at);
	for (unsigned i = 0; i < shape->n_names; i++) {
		size_t len = wire_name_len(rest);
		if (len == 0)
			return err_new(-EINVAL);
		add_name(maker, span_first(rest, len), shape->compress);
		rest = span_from(rest, len);
	}
	buf_add(maker->out, rest);
	return 0;
}

static int add_record(struct maker *maker, const struct data_shape *shape, struct span rdata)
{
	struct buf *out = maker->out;
	size_t head = out->len;

	if (out->len - maker->start + IMAGE_RECORD_HEAD + rdata.len > MAX_BYTES)
		return err_new(-EMSGSIZE);
	if (!buf_room(out, IMAGE_RECORD_HEAD))
		return err_new(-ENOMEM);
	buf_grew(out, IMAGE_RECORD_HEAD);
	int r = add_data(maker, shape, rdata);
	if (r < 0 || out->failed)
		return r < 0 ? err_pass(r) : err_new(-ENOMEM);
	wire_put_head(out->at + head, maker->source->type, maker->source->ttl_s,
		      out->len - head - IMAGE_RECORD_HEAD);
	return 0;
}

static void pad(struct buf *out)
{
	while (!out->failed && out->len % 4)
		buf_add_byte(out, 0);
}

int image_make(const struct image_source *source, struct buf *out)
{
	const struct data_shape *shape = shape_of(source->type);
	struct rr_image head = { .type = source->type, .n_records = (uint16_t)source->n_records };
	size_t head_at = out->len;
	int r = 0;

	if (source->n_records > UINT16_MAX)
		return err_new(-EMSGSIZE);
	buf_add(out, span_of(&head, sizeof(head)));
	struct maker maker = { .source = source, .out = out, .start = out->len };
	buf_init(&maker.names, SIZE_MAX);
	for (size_t i = 0; r == 0 && i < source->n_records; i++)
		r = add_record(&maker, shape, source->rdata[i]);
	head.len = (uint16_t)(out->len - maker.start);
	head.n_names = (uint16_t)(maker.names.len / sizeof(struct image_name));
	pad(out);
	buf_add(out, buf_span(&maker.names));
	if (r == 0 && (out->failed || maker.names.failed))
		r = err_new(-ENOMEM);
	if (r == 0)
		memcpy(out->at + head_at, &head, sizeof(head));
	buf_fini(&maker.names);
	return err_pass(r);
}
