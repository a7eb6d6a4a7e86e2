/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_out: every message repeats the question, so that owner names can end with a pointer to the
 * zone name. RDATA is not compressed.
 */
#include "gtm/answer/xfr_out.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/wire.h"

enum {
	FLAGS = 0x8400, /* QR, AA */
	MAX_QUESTION = ZONE_MAX_NAME + 4,
	N_ANSWERS_AT = 6,
};

enum phase { PHASE_FIRST_SOA, PHASE_NODES, PHASE_DIFFS, PHASE_DONE };

struct transfer {
	uint32_t kind;
	uint16_t id;
	bool is_signed;
	bool is_adding;          /* the diff's additions come next */
	struct snapshot *served; /* a reference that keeps all borrowed data alive */
	const struct loop *loop;
	const struct zone *zone;
	const struct transfer_history *history;
	struct tsig_session session;

	enum phase phase, after_soa;
	size_t next_diff;   /* in the history */
	struct span packed; /* the unsent rest of the diff's removals or additions */
	const struct zone_node *node;
	const struct rr_image *next_set;
	size_t n_left; /* RRsets of the node, from next_set on */
	struct image_reader reader;

	/* The next record. */
	struct span labels; /* its owner, without the zone name */
	size_t rdata_len;
	uint32_t ttl_s;
	uint16_t type;
	bool is_waiting; /* it did not fit into the last message */
	uint8_t rdata[UINT16_MAX];
	uint8_t packet[IMAGE_READ_ROOM];
	uint8_t question[MAX_QUESTION];
	size_t question_len;
};

#define TRANSFER_KIND OBJ_KIND('x', 'f', 'e', 'r')

int transfer_rule_compare(const void *a, const void *b)
{
	const struct transfer_rule *x = a, *y = b;

	if (x->zone.len != y->zone.len)
		return x->zone.len < y->zone.len ? -1 : 1;
	return x->zone.len ? memcmp(x->zone.at, y->zone.at, x->zone.len) : 0;
}

const struct transfer_rule *transfer_rule_find(const struct transfer_rules *rules, struct span zone)
{
	const struct transfer_rule sought = { .zone = zone };

	return rules->n ? bsearch(&sought, rules->rules, rules->n, sizeof(sought),
				  transfer_rule_compare)
			: NULL;
}

bool transfer_is_peer(const struct transfer_rule *rule, const struct addr *from,
		      const struct tsig_key *key)
{
	for (size_t i = 0; i < rule->n_peers; i++) {
		const struct transfer_peer *peer = &rule->peers[i];
		if (addr_ip_eq(&peer->address, from) && (!peer->key || peer->key == key))
			return true;
	}
	return false;
}

/* RFC 1995 4. Serials compare as in RFC 1982 3.2. */
static enum phase phase_for(struct transfer *transfer, const struct query *q)
{
	const struct transfer_history *history = transfer->history;

	if (q->type != DNS_TYPE_IXFR)
		return PHASE_NODES;
	if (!zone_serial_is_newer(zone_serial(transfer->zone), q->their_serial))
		return PHASE_DONE;
	/* A zone from a primary may have changed since the last diff. */
	if (history->n && history->diffs[history->n - 1]->to != zone_serial(transfer->zone))
		return PHASE_NODES;
	for (size_t i = 0; i < history->n; i++) {
		if (history->diffs[i]->from == q->their_serial) {
			transfer->next_diff = i;
			return PHASE_DIFFS;
		}
	}
	return PHASE_NODES;
}

static int begin(struct transfer *transfer, const struct serving *serving,
		 const struct question *question, const struct addr *from)
{
	const struct query *q = &question->query;
	struct span name = span_of(q->name, q->name_len);

	if (q->signature_at) {
		transfer->is_signed = tsig_open(serving->keys, q->packet, q->signature_at,
						loop_wall_s(serving->loop), &transfer->session);
		if (!transfer->is_signed || transfer->session.error)
			return err_new(-EPERM);
		transfer->session.algorithm = transfer->session.key->algorithm->name;
	}
	const struct zone *zone = zone_set_find(serving->zones, name);
	const struct transfer_rule *rule = transfer_rule_find(serving->transfers, name);
	if (!zone || zone_is_absent(zone) || !span_eq(zone_name(zone), name) || !rule ||
	    !transfer_is_peer(rule, from, transfer->session.key))
		return err_new(-EPERM);
	transfer->zone = zone_plain(zone);
	transfer->history = rule->history;
	transfer->after_soa = phase_for(transfer, q);
	return 0;
}

int transfer_new(const struct serving *serving, const struct question *question,
		 const struct addr *from, struct transfer **ret_transfer)
{
	const struct query *q = &question->query;
	struct transfer *transfer = OBJ_NEW(struct transfer, TRANSFER_KIND);

	if (!transfer)
		return err_new(-ENOMEM);
	int r = begin(transfer, serving, question, from);
	if (r < 0) {
		OBJ_FREE(transfer);
		return err_pass(r);
	}
	transfer->served = snapshot_ref(serving->snapshot);
	transfer->loop = serving->loop;
	transfer->id = q->id;
	memcpy(transfer->question, q->asked.at, q->name_len);
	wire_put_u16(transfer->question + q->name_len, q->type);
	wire_put_u16(transfer->question + q->name_len + 2, q->class);
	transfer->question_len = q->name_len + 4u;
	*ret_transfer = transfer;
	return 0;
}

void transfer_free(struct transfer *transfer)
{
	if (!transfer)
		return;
	MUST(transfer->kind == TRANSFER_KIND);
	snapshot_unref(transfer->served);
	OBJ_FREE(transfer);
}

static void read_set(struct transfer *transfer, const struct rr_image *set)
{
	image_read_begin(&transfer->reader, zone_name(transfer->zone), set, transfer->packet);
	transfer->type = set->type;
	transfer->ttl_s = image_ttl_s(set);
	transfer->labels = SPAN_NONE;
	if (transfer->node && set->type != DNS_TYPE_SOA)
		transfer->labels = span_of(transfer->node->name, transfer->node->name_len);
}

static void read_soa(struct transfer *transfer, enum phase then)
{
	read_set(transfer, zone_node_set(zone_first(transfer->zone), DNS_TYPE_SOA));
	transfer->phase = then;
}

/* Returns false after the last node. */
static bool enter_next_node(struct transfer *transfer)
{
	const struct zone_node *node = transfer->node;

	node = node ? zone_next(transfer->zone, node) : zone_first(transfer->zone);
	if (!node)
		return false;
	transfer->node = node;
	transfer->next_set = zone_node_images(node);
	transfer->n_left = node->n_sets;
	return true;
}

/* Yields the removed and then the added records of each diff. */
static bool next_packed(struct transfer *transfer)
{
	const struct transfer_history *history = transfer->history;
	struct packed_record record;

	if (transfer->phase != PHASE_DIFFS)
		return false;
	while (!packed_record_next(&transfer->packed, &record)) {
		if (transfer->next_diff == history->n)
			return false;
		const struct zone_diff *diff = history->diffs[transfer->next_diff];
		transfer->packed = buf_span(transfer->is_adding ? &diff->added : &diff->removed);
		transfer->next_diff += transfer->is_adding;
		transfer->is_adding = !transfer->is_adding;
	}
	transfer->labels = record.labels;
	transfer->type = record.type;
	transfer->ttl_s = record.ttl_s;
	transfer->rdata_len = record.rdata.len;
	memcpy(transfer->rdata, record.rdata.at, record.rdata.len);
	return true;
}

/* Advances by one RRset. Returns false at the end of the transfer. */
static bool next_set(struct transfer *transfer)
{
	switch (transfer->phase) {
	case PHASE_FIRST_SOA:
		read_soa(transfer, transfer->after_soa);
		return true;
	case PHASE_NODES:
		if (transfer->n_left == 0) {
			if (!enter_next_node(transfer))
				read_soa(transfer, PHASE_DONE);
			return true;
		}
		if (transfer->next_set->type != DNS_TYPE_SOA)
			read_set(transfer, transfer->next_set);
		transfer->next_set = image_next(transfer->next_set);
		transfer->n_left--;
		return true;
	case PHASE_DIFFS:
		read_soa(transfer, PHASE_DONE);
		return true;
	case PHASE_DONE:
		return false;
	}
	UNREACHABLE();
}

static bool next_record(struct transfer *transfer)
{
	while (!transfer->is_waiting) {
		transfer->is_waiting =
			(transfer->reader.set && image_read_next(&transfer->reader, transfer->rdata,
								 &transfer->rdata_len)) ||
			next_packed(transfer);
		if (!transfer->is_waiting && !next_set(transfer))
			return false;
	}
	return true;
}

/* Appends the record after `len` bytes. Returns the new length, or 0 if it does not fit. */
static size_t put_record(struct transfer *transfer, uint8_t *out, size_t len, size_t room)
{
	struct span labels = transfer->labels;
	uint8_t *at = out + len;

	if (labels.len + IMAGE_RECORD_HEAD + transfer->rdata_len > room - len)
		return 0;
	if (labels.len)
		memcpy(at, labels.at, labels.len);
	at += labels.len;
	wire_put_head(at, transfer->type, transfer->ttl_s, transfer->rdata_len);
	memcpy(at + IMAGE_RECORD_HEAD, transfer->rdata, transfer->rdata_len);
	transfer->is_waiting = false;
	return (size_t)(at - out) + IMAGE_RECORD_HEAD + transfer->rdata_len;
}

int transfer_write(struct transfer *transfer, uint8_t *out)
{
	size_t room = ANSWER_MAX - (transfer->is_signed ? tsig_room(&transfer->session) : 0);
	size_t len = DNS_HEAD + transfer->question_len;
	uint16_t n = 0;

	while (n < UINT16_MAX && next_record(transfer)) {
		size_t grown = put_record(transfer, out, len, room);
		if (!grown)
			break;
		len = grown;
		n++;
	}
	if (n == 0)
		return transfer->is_waiting ? err_new(-EMSGSIZE) : 0;
	memset(out, 0, DNS_HEAD);
	wire_put_u16(out, transfer->id);
	wire_put_u16(out + 2, FLAGS);
	wire_put_u16(out + 4, 1);
	wire_put_u16(out + N_ANSWERS_AT, n);
	memcpy(out + DNS_HEAD, transfer->question, transfer->question_len);
	if (transfer->is_signed)
		len = tsig_sign(&transfer->session, out, len, loop_wall_s(transfer->loop));
	return len ? (int)len : err_new(-EIO);
}
