/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_transfer: puts a payload between two SOA records and splits it into messages. A receiver
 * collects and validates the whole payload before it changes anything.
 */
#include "gtm/update/dynamic_transfer.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "gtm/update/lost_updates_script.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum {
	FLAG_QR = 0x8000,
	FLAG_AA = 0x0400,
	FLAG_TC = 0x0200,
	MASK_OPCODE = 0x7800,
	MASK_RCODE = 0x000f,
	SOA_BYTES = 22, /* two root names and five numbers */
	SOA_SERIAL_AT = 2,
	N_ADDITIONALS_AT = 10,
	TYPE_PUSH = 65296, /* in the additional section */
};

struct transfer_head {
	uint16_t id, flags, qtype;
	uint16_t n_answers, n_authorities;
};

/* ---- messages ---- */

static void write_transfer_head(const struct transfer_head *head, struct span apex, struct buf *out)
{
	buf_add_u16(out, head->id);
	buf_add_u16(out, head->flags);
	buf_add_u16(out, 1);
	buf_add_u16(out, head->n_answers);
	buf_add_u16(out, head->n_authorities);
	buf_add_u16(out, 0);
	buf_add(out, apex);
	buf_add_u16(out, head->qtype);
	buf_add_u16(out, DYNAMIC_CLASS);
}

/* Returns false unless the question is for this zone. The counts and flags are read anyway. */
static bool read_transfer_head(struct cursor *c, struct span apex, struct transfer_head *ret_head)
{
	ret_head->id = cursor_u16(c);
	ret_head->flags = cursor_u16(c);
	uint16_t n_questions = cursor_u16(c);
	ret_head->n_answers = cursor_u16(c);
	ret_head->n_authorities = cursor_u16(c);
	cursor_skip(c, 2);
	struct span name = cursor_bytes(c, apex.len);
	ret_head->qtype = cursor_u16(c);
	if (cursor_u16(c) != DYNAMIC_CLASS || n_questions != 1 || (ret_head->flags & MASK_OPCODE))
		return false;
	for (size_t i = 0; i < name.len; i++) {
		if (wire_lower(name.at[i]) != apex.at[i])
			return false;
	}
	return ret_head->qtype == DNS_TYPE_SOA || ret_head->qtype == DNS_TYPE_IXFR ||
	       ret_head->qtype == DNS_TYPE_AXFR;
}

static void write_transfer_soa(const struct dynamic_records *records, struct buf *out)
{
	uint8_t rdata[SOA_BYTES] = { 0 };
	const struct dynamic_rr rr = { .name = dynamic_records_apex(records),
				       .type = DNS_TYPE_SOA,
				       .rdata = span_of(rdata, sizeof(rdata)) };

	wire_put_u32(rdata + SOA_SERIAL_AT, (uint32_t)dynamic_records_version(records)->sequence);
	dynamic_rr_write(&rr, out);
}

static bool is_transfer_soa(const struct dynamic_rr *rr, struct span apex)
{
	return rr->type == DNS_TYPE_SOA && span_eq(rr->name, apex) && rr->rdata.len == SOA_BYTES;
}

/* ---- requests and responses ---- */

int dynamic_transfer_request(const struct dynamic_records *records, uint16_t id, uint16_t qtype,
			     struct buf *out)
{
	size_t n_terms = dynamic_records_version(records)->n_terms;
	const struct transfer_head head = { .id = id,
					    .qtype = qtype,
					    .n_authorities = (uint16_t)(2 + n_terms) };

	write_transfer_head(&head, dynamic_records_apex(records), out);
	write_transfer_soa(records, out);
	return err_pass(dynamic_payload_write(records, DYNAMIC_PAYLOAD_VERSION, 0, false, out));
}

int dynamic_transfer_push(const struct dynamic_records *records, uint64_t since,
			  struct buf *request)
{
	struct dynamic_rr rr = { .name = dynamic_records_apex(records), .type = TYPE_PUSH };
	CLEANUP(buf_fini) struct buf changes = { 0 };

	buf_init(&changes, DYNAMIC_MESSAGE_BYTES - request->len);
	if (dynamic_payload_write(records, DYNAMIC_PAYLOAD_CHANGES, since, false, &changes) != 0)
		return 0;
	rr.rdata = buf_span(&changes);
	wire_put_u16(request->at + N_ADDITIONALS_AT, 1);
	dynamic_rr_write(&rr, request);
	return request->failed ? err_new(-ENOMEM) : 0;
}

static bool read_transfer_request(struct span apex, struct span request,
				  struct transfer_head *ret_head, struct dynamic_version *ret_peer)
{
	struct cursor c = cursor_over(request);
	struct dynamic_payload payload;
	struct dynamic_rr rr;

	if (!read_transfer_head(&c, apex, ret_head) || (ret_head->flags & FLAG_QR) ||
	    ret_head->n_answers || !dynamic_rr_read(&c, &rr) || !is_transfer_soa(&rr, apex))
		return false;
	struct span rest = c.rest;
	for (size_t i = 1; i < ret_head->n_authorities; i++) {
		if (!dynamic_rr_read(&c, &rr))
			return false;
	}
	if (dynamic_payload_open(apex, span_first(rest, rest.len - c.rest.len), false, &payload) <
	    0)
		return false;
	*ret_peer = payload.version;
	return payload.kind == DYNAMIC_PAYLOAD_VERSION;
}

static enum dynamic_payload_kind response_payload_kind(uint16_t qtype,
						       enum dynamic_relation relation)
{
	if (qtype != DNS_TYPE_IXFR)
		return qtype == DNS_TYPE_AXFR ? DYNAMIC_PAYLOAD_FULL : DYNAMIC_PAYLOAD_VERSION;
	if (relation == DYNAMIC_PEER_BEHIND)
		return DYNAMIC_PAYLOAD_CHANGES;
	return relation == DYNAMIC_PEER_LOSES || relation == DYNAMIC_PEER_DIVERGED
		       ? DYNAMIC_PAYLOAD_FULL
		       : DYNAMIC_PAYLOAD_VERSION;
}

static void split_into_messages(struct transfer_head head, struct span apex, struct span rrs,
				struct buf *out)
{
	size_t head_len = WIRE_QUESTION_AT + apex.len + 4;
	struct dynamic_rr rr;

	while (rrs.len) {
		struct cursor c = cursor_over(rrs);
		size_t len = 0;
		head.n_answers = 0;
		while (dynamic_rr_read(&c, &rr) &&
		       head_len + cursor_offset(&c) <= DYNAMIC_MESSAGE_BYTES) {
			len = cursor_offset(&c);
			head.n_answers++;
		}
		MUST(len > 0);
		buf_add_u16(out, head_len + len);
		write_transfer_head(&head, apex, out);
		buf_add(out, span_first(rrs, len));
		rrs = span_from(rrs, len);
	}
}

bool dynamic_transfer_request_version(struct span apex, struct span request,
				      struct dynamic_version *ret_peer)
{
	struct transfer_head head;

	return read_transfer_request(apex, request, &head, ret_peer);
}

int dynamic_transfer_respond(const struct dynamic_records *records, struct span request,
			     struct buf *out, struct dynamic_version *ret_peer)
{
	struct span apex = dynamic_records_apex(records);
	CLEANUP(buf_fini) struct buf rrs = { 0 };
	struct transfer_head head;

	if (!read_transfer_request(apex, request, &head, ret_peer))
		return err_new(-EBADMSG);
	enum dynamic_payload_kind kind = response_payload_kind(
		head.qtype, dynamic_version_compare(dynamic_records_version(records), ret_peer));
	buf_init(&rrs, DYNAMIC_MAX_PAYLOAD_BYTES);
	write_transfer_soa(records, &rrs);
	int r = dynamic_payload_write(records, kind, ret_peer->sequence, false, &rrs);
	if (r == DYNAMIC_TOO_OLD)
		r = dynamic_payload_write(records, DYNAMIC_PAYLOAD_FULL, 0, false, &rrs);
	write_transfer_soa(records, &rrs);
	if (r < 0 || rrs.failed)
		return err_new(-ENOMEM);
	head.flags = FLAG_QR | FLAG_AA;
	head.n_authorities = 0;
	split_into_messages(head, apex, buf_span(&rrs), out);
	return out->failed ? err_new(-ENOMEM) : 0;
}

/* ---- receiving ---- */

struct dynamic_transfer {
	uint8_t apex_len, apex[ZONE_MAX_NAME];
	unsigned n_soas;
	uint32_t serial;
	bool is_valid; /* complete and validated */
	struct buf bytes;
	struct dynamic_payload payload;
	char error[3 * SMALL_FILE_PATH_MAX];
};

int dynamic_transfer_new(struct span apex, struct dynamic_transfer **ret_transfer)
{
	struct dynamic_transfer *transfer = calloc(1, sizeof(*transfer));

	if (!transfer)
		return err_new(-ENOMEM);
	transfer->apex_len = (uint8_t)apex.len;
	memcpy(transfer->apex, apex.at, apex.len);
	buf_init(&transfer->bytes, DYNAMIC_MAX_PAYLOAD_BYTES);
	*ret_transfer = transfer;
	return 0;
}

void dynamic_transfer_free(struct dynamic_transfer *transfer)
{
	if (!transfer)
		return;
	buf_fini(&transfer->bytes);
	free(transfer);
}

const struct dynamic_version *dynamic_transfer_version(const struct dynamic_transfer *transfer)
{
	MUST(transfer->is_valid);
	return &transfer->payload.version;
}

const char *dynamic_transfer_error(const struct dynamic_transfer *transfer)
{
	return transfer->error;
}

static int reject_dynamic_transfer(struct dynamic_transfer *transfer, const char *problem)
{
	snprintf(transfer->error, sizeof(transfer->error), "the response is invalid: %s", problem);
	transfer->is_valid = false;
	return DYNAMIC_TRANSFER_INVALID;
}

/* Returns NULL, or the problem. */
static const char *collect_transfer_rr(struct dynamic_transfer *transfer, struct cursor *c)
{
	struct span start = c->rest;
	struct dynamic_rr rr;

	if (!dynamic_rr_read(c, &rr))
		return "a record is malformed";
	if (transfer->n_soas == 2)
		return "records follow the last SOA";
	if (is_transfer_soa(&rr, span_of(transfer->apex, transfer->apex_len))) {
		uint32_t serial = wire_get_u32(rr.rdata.at + SOA_SERIAL_AT);
		if (transfer->n_soas++ && serial != transfer->serial)
			return "the first and the last SOA differ";
		transfer->serial = serial;
		return NULL;
	}
	if (transfer->n_soas == 0)
		return "the first record is not the SOA";
	size_t len = start.len - c->rest.len;
	if (transfer->bytes.len + len > DYNAMIC_MAX_PAYLOAD_BYTES)
		return "it exceeds 1 GiB";
	buf_add(&transfer->bytes, span_first(start, len));
	return NULL;
}

static int validate_dynamic_transfer(struct dynamic_transfer *transfer)
{
	struct dynamic_payload *payload = &transfer->payload;
	int r = dynamic_payload_open(span_of(transfer->apex, transfer->apex_len),
				     buf_span(&transfer->bytes), false, payload);

	if (r == 0)
		r = dynamic_payload_validate(payload);
	if (r == -EBADMSG)
		return reject_dynamic_transfer(transfer, payload->problem);
	if (r < 0)
		return err_pass(r);
	if (transfer->serial != (uint32_t)payload->version.sequence)
		return reject_dynamic_transfer(transfer,
					       "the serial is not the version's sequence");
	transfer->is_valid = true;
	return DYNAMIC_TRANSFER_DONE;
}

int dynamic_transfer_feed(struct dynamic_transfer *transfer, struct span message)
{
	struct cursor c = cursor_over(message);
	struct transfer_head head;
	bool is_ours = read_transfer_head(&c, span_of(transfer->apex, transfer->apex_len), &head);

	if (transfer->error[0])
		return DYNAMIC_TRANSFER_INVALID;
	if (head.flags & MASK_RCODE) {
		snprintf(transfer->error, sizeof(transfer->error),
			 "the peer responded with rcode %u; check that it has the same `update` "
			 "settings for the zone",
			 head.flags & MASK_RCODE);
		return DYNAMIC_TRANSFER_INVALID;
	}
	if (!is_ours || !(head.flags & FLAG_QR))
		return reject_dynamic_transfer(transfer, "it does not match the request");
	if ((head.flags & FLAG_TC) || head.n_answers == 0)
		return reject_dynamic_transfer(transfer, "a message is truncated or empty");
	for (size_t i = 0; i < head.n_answers; i++) {
		const char *problem = collect_transfer_rr(transfer, &c);
		if (problem)
			return reject_dynamic_transfer(transfer, problem);
	}
	if (transfer->bytes.failed)
		return err_new(-ENOMEM);
	return transfer->n_soas < 2 ? DYNAMIC_TRANSFER_MORE : validate_dynamic_transfer(transfer);
}

int dynamic_transfer_feed_push(struct dynamic_transfer *transfer, struct span request)
{
	const struct span apex = span_of(transfer->apex, transfer->apex_len);
	struct cursor c = cursor_over(request);
	struct transfer_head head;
	struct dynamic_rr rr;

	if (!read_transfer_head(&c, apex, &head) || !dynamic_rr_read(&c, &rr) ||
	    !is_transfer_soa(&rr, apex))
		return DYNAMIC_TRANSFER_INVALID;
	transfer->serial = wire_get_u32(rr.rdata.at + SOA_SERIAL_AT);
	while (rr.type != TYPE_PUSH) {
		if (!dynamic_rr_read(&c, &rr))
			return DYNAMIC_TRANSFER_INVALID;
	}
	buf_add(&transfer->bytes, rr.rdata);
	int r = transfer->bytes.failed ? err_new(-ENOMEM) : validate_dynamic_transfer(transfer);
	if (r == DYNAMIC_TRANSFER_DONE && transfer->payload.kind != DYNAMIC_PAYLOAD_CHANGES)
		return reject_dynamic_transfer(transfer, "only changes may be pushed");
	return r;
}

/* ---- applying ---- */

static int fail_transfer_apply(struct dynamic_transfer *transfer, const char *message, int r)
{
	snprintf(transfer->error, sizeof(transfer->error), "%s", message ?: err_text(r));
	return err_pass(r);
}

static int apply_transferred_changes(struct dynamic_transfer *transfer,
				     struct dynamic_records *records,
				     struct dynamic_journal *journal)
{
	const char *message = NULL;

	dynamic_records_begin(records);
	int r = dynamic_payload_apply(&transfer->payload, records);
	bool is_stale = r == -ESTALE;
	if (r == 0) {
		r = dynamic_journal_append(journal, records);
		message = dynamic_journal_error(journal);
	}
	if (r == 0) {
		dynamic_records_commit(records);
		return DYNAMIC_CHANGED;
	}
	dynamic_records_rollback(records);
	return is_stale ? DYNAMIC_NEEDS_AXFR : fail_transfer_apply(transfer, message, r);
}

struct fork_sides {
	const struct dynamic_records *local, *winner;
	bool has_diverged;
};

/* The name identifies the lost version, so that a retry after a crash writes the same file. */
static int save_lost_updates(struct dynamic_transfer *transfer, const struct fork_sides *sides,
			     const char *journal_path, struct dynamic_loss *ret_loss)
{
	static const struct state_file script_file = {
		.format = &format_plain, .mode = 0600, .no_retry = true, .is_shared = true
	};
	const struct dynamic_version *version = dynamic_records_version(sides->local);
	const struct dynamic_term *term = dynamic_version_term(version);
	CLEANUP(buf_fini) struct buf script = { 0 };

	buf_init(&script, SIZE_MAX);
	int r = dynamic_loss_script(sides->local, sides->winner, sides->has_diverged, &script,
				    &ret_loss->n_rrsets);
	if (r < 0)
		return fail_transfer_apply(transfer, NULL, r);
	if (ret_loss->n_rrsets == 0)
		return 0;
	snprintf(ret_loss->path, sizeof(ret_loss->path),
		 "%s.lost-%" PRIu32 "-%" PRIu64 "-%016" PRIx64, journal_path, term->number,
		 version->sequence, term->id ^ version->digest);
	r = state_file_save(&script_file, ret_loss->path, buf_span(&script));
	if (r < 0)
		snprintf(transfer->error, sizeof(transfer->error),
			 "cannot save the updates that the fork would lose in %s: %s; the local "
			 "history stays in use until that file can be written",
			 ret_loss->path, err_text(r));
	return err_pass(r);
}

int dynamic_transfer_apply(struct dynamic_transfer *transfer, struct dynamic_records *records,
			   struct dynamic_journal *journal, bool has_diverged,
			   struct dynamic_loss *ret_loss)
{
	CLEANUP(dynamic_records_drop) struct dynamic_records *adopted = NULL;
	const struct dynamic_version *local = dynamic_records_version(records);
	enum dynamic_relation relation =
		dynamic_version_compare(local, dynamic_transfer_version(transfer));
	struct dynamic_payload *payload = &transfer->payload;

	*ret_loss = (struct dynamic_loss){ 0 };
	if (payload->kind == DYNAMIC_PAYLOAD_VERSION || relation == DYNAMIC_PEER_SAME ||
	    relation == DYNAMIC_PEER_BEHIND || relation == DYNAMIC_PEER_LOSES)
		return DYNAMIC_UNCHANGED;
	if (payload->kind == DYNAMIC_PAYLOAD_CHANGES)
		return relation == DYNAMIC_PEER_AHEAD
			       ? apply_transferred_changes(transfer, records, journal)
			       : DYNAMIC_NEEDS_AXFR;
	int r = dynamic_payload_load(payload, &adopted);
	if (r < 0)
		return fail_transfer_apply(transfer, r == -EBADMSG ? payload->problem : NULL, r);
	const struct fork_sides sides = { records, adopted,
					  has_diverged || relation == DYNAMIC_PEER_DIVERGED };
	if (local->sequence > 0 && (relation == DYNAMIC_PEER_WINS || sides.has_diverged))
		r = save_lost_updates(transfer, &sides, dynamic_journal_path(journal), ret_loss);
	if (r < 0)
		return err_pass(r);
	r = dynamic_journal_rewrite(journal, adopted);
	if (r < 0)
		return fail_transfer_apply(transfer, dynamic_journal_error(journal), r);
	dynamic_records_swap(records, adopted);
	return DYNAMIC_REPLACED;
}
