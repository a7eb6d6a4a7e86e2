/* SPDX-License-Identifier: Apache-2.0
 *
 * update_parse: only the framing is checked here. The meaning of classes, types and RDATA is left
 * to update_evaluate.c, because RFC 2136 fixes the order of those checks.
 */
#include "gtm/update/update_parse.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum {
	UPDATE_FLAGS = 5 << 11, /* QR clear, opcode UPDATE */
	QR_AND_OPCODE = 0xf800,
	MIN_RECORD_BYTES = 11,
	MAX_NAMES = 2,                  /* in the RDATA of one type */
	MAX_UNSIGNED = UINT16_MAX - 384 /* leaves space for a TSIG record */
};

struct update_reader {
	struct span packet;
	struct cursor c; /* .failed: the message is malformed */
	struct arena *arena;
	struct span last_owner;
};

/* Consumes the name at `c`, which is within the packet. */
static struct span take_packed_name(const struct update_reader *reader, struct cursor *c,
				    uint8_t name[WIRE_MAX_NAME])
{
	size_t at = (size_t)(c->rest.at - reader->packet.at);
	size_t len = c->failed ? 0 : wire_copy_name(reader->packet, at, name);

	wire_skip_name(c);
	c->failed |= len == 0;
	return span_of(name, len);
}

static int read_update_owner(struct update_reader *reader, struct span *ret_name)
{
	uint8_t bytes[WIRE_MAX_NAME];
	struct span name = take_packed_name(reader, &reader->c, bytes);

	for (size_t i = 0; i < name.len; i++)
		bytes[i] = wire_lower(bytes[i]);
	if (!reader->last_owner.at || !span_eq(name, reader->last_owner))
		reader->last_owner = arena_copy(reader->arena, name);
	*ret_name = reader->last_owner;
	return ret_name->at ? 0 : err_new(-ENOMEM);
}

/* RFC 3597 4: the types of RFC 1035 may be compressed, and old clients also compress RP, AFSDB, RT,
 * SIG, PX, NXT, NAPTR and SRV. Some compress KX and DNAME too. */
static bool may_be_compressed(uint16_t type)
{
	const struct zone_field *field = zone_type_fields(type);

	while (field->kind && field->kind != FIELD_NAME)
		field++;
	return type <= DNS_TYPE_DNAME && field->kind;
}

/* Skips the fields before the first name, and returns the number of names. They are adjacent. */
static size_t seek_rdata_names(uint16_t type, struct cursor *c)
{
	static const uint8_t sizes[FIELD_OPAQUE + 1] = {
		[FIELD_U8] = 1,   [FIELD_ALGORITHM] = 1, [FIELD_U16] = 2,
		[FIELD_TYPE] = 2, [FIELD_SECONDS] = 4,   [FIELD_TIME] = 4,
	};
	const struct zone_field *field = zone_type_fields(type);

	for (; field->kind != FIELD_NAME; field++)
		cursor_skip(c, field->kind == FIELD_STRING ? cursor_u8(c) : sizes[field->kind]);
	return field[1].kind == FIELD_NAME ? MAX_NAMES : 1;
}

static int decompress_rdata(struct update_reader *reader, struct update_record *record)
{
	struct cursor c = cursor_over(record->rdata);
	uint8_t names[MAX_NAMES * WIRE_MAX_NAME];
	size_t n_names = seek_rdata_names(record->type, &c), head = cursor_offset(&c), len = 0;

	for (; n_names > 0; n_names--)
		len += take_packed_name(reader, &c, names + len).len;
	reader->c.failed |= c.failed;
	if (c.failed)
		return 0;
	uint8_t *rdata = arena_take_bytes(reader->arena, head + len + c.rest.len);
	if (!rdata)
		return err_new(-ENOMEM);
	memcpy(rdata, record->rdata.at, head);
	memcpy(rdata + head, names, len);
	memcpy(rdata + head + len, c.rest.at, c.rest.len);
	record->rdata = span_of(rdata, head + len + c.rest.len);
	return 0;
}

static int read_update_record(struct update_reader *reader, struct update_record *ret_record)
{
	struct cursor *c = &reader->c;
	int r = read_update_owner(reader, &ret_record->name);

	ret_record->type = cursor_u16(c);
	ret_record->class = cursor_u16(c);
	ret_record->ttl_s = cursor_u32(c);
	ret_record->rdata = cursor_bytes(c, cursor_u16(c));
	if (r == 0 && ret_record->rdata.len && may_be_compressed(ret_record->type))
		r = decompress_rdata(reader, ret_record);
	return err_pass(r);
}

int update_parse_record(struct span packet, struct cursor *c, struct arena *arena,
			struct update_record *ret_record)
{
	struct update_reader reader = { .packet = packet, .c = *c, .arena = arena };
	int r = read_update_record(&reader, ret_record);

	*c = reader.c;
	return err_pass(r);
}

int update_parse(struct span packet, struct arena *arena, struct update_message *ret_message)
{
	struct update_reader reader = { .packet = packet,
					.c = cursor_over(packet),
					.arena = arena };
	struct update_message message = { .id = cursor_u16(&reader.c) };
	uint16_t flags = cursor_u16(&reader.c), n_zones = cursor_u16(&reader.c);

	message.n_prerequisites = cursor_u16(&reader.c);
	message.n_updates = cursor_u16(&reader.c);
	cursor_skip(&reader.c, 2);
	size_t n = message.n_prerequisites + message.n_updates;
	if (reader.c.failed || (flags & QR_AND_OPCODE) != UPDATE_FLAGS || n_zones != 1 ||
	    n > packet.len / MIN_RECORD_BYTES)
		return UPDATE_MALFORMED;
	struct update_record *records = arena_take(arena, (n + 1) * sizeof(*records));
	int r = records ? read_update_owner(&reader, &message.zone) : err_new(-ENOMEM);
	uint16_t zone_type = cursor_u16(&reader.c);
	message.zone_class = cursor_u16(&reader.c);
	for (size_t i = 0; r == 0 && !reader.c.failed && i < n; i++)
		r = read_update_record(&reader, &records[i]);
	if (r < 0)
		return err_pass(r);
	if (reader.c.failed || zone_type != DNS_TYPE_SOA)
		return UPDATE_MALFORMED;
	message.prerequisites = records;
	message.updates = records + message.n_prerequisites;
	*ret_message = message;
	return 0;
}

/* ---- writing ---- */

static size_t update_section_len(const struct update_record *records, size_t n)
{
	size_t len = 0;

	for (size_t i = 0; i < n; i++)
		len += records[i].name.len + MIN_RECORD_BYTES - 1 + records[i].rdata.len;
	return len;
}

static void write_update_section(const struct update_record *records, size_t n, struct buf *out)
{
	for (size_t i = 0; i < n; i++) {
		buf_add(out, records[i].name);
		buf_add_u16(out, records[i].type);
		buf_add_u16(out, records[i].class);
		buf_add_u16(out, records[i].ttl_s >> 16);
		buf_add_u16(out, records[i].ttl_s & UINT16_MAX);
		buf_add_u16(out, records[i].rdata.len);
		buf_add(out, records[i].rdata);
	}
}

int update_write(const struct update_message *message, bool has_edns, struct buf *out)
{
	const struct update_record opt = { SPAN_LIT("\0"), DNS_TYPE_OPT, .class = 1232 };
	size_t len = WIRE_QUESTION_AT + message->zone.len + 4 +
		     update_section_len(message->prerequisites, message->n_prerequisites) +
		     update_section_len(message->updates, message->n_updates) +
		     update_section_len(&opt, has_edns);

	if (len > MAX_UNSIGNED)
		return err_new(-EMSGSIZE);
	buf_add_u16(out, message->id);
	buf_add_u16(out, UPDATE_FLAGS);
	buf_add_u16(out, 1);
	buf_add_u16(out, message->n_prerequisites);
	buf_add_u16(out, message->n_updates);
	buf_add_u16(out, has_edns);
	buf_add(out, message->zone);
	buf_add_u16(out, DNS_TYPE_SOA);
	buf_add_u16(out, message->zone_class ?: UPDATE_CLASS_IN);
	write_update_section(message->prerequisites, message->n_prerequisites, out);
	write_update_section(message->updates, message->n_updates, out);
	write_update_section(&opt, has_edns, out);
	return out->failed ? err_new(-ENOMEM) : 0;
}
