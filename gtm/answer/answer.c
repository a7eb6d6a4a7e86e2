/* SPDX-License-Identifier: Apache-2.0
 *
 * answer: header, rcode, rate limiting, TSIG and logging. See docs/internals/dns.md.
 */
#include "gtm/answer/answer.h"

#include "core/base/obj.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/notify_in.h"
#include "gtm/answer/xfr_out.h"

bool answer_put(struct answer *a, enum section section, const struct rr_image *image,
		size_t owner_at)
{
	size_t max_at = image->n_names ? IMAGE_MAX_POINTER / 2 : ANSWER_MAX;
	const struct zone *zone = a->question->seek.zone;

	if (a->truncated || image->len > a->room - a->len || owner_at > IMAGE_MAX_POINTER ||
	    a->len > max_at)
		return false;
	const struct image_place place = {
		.packet = a->out,
		.at = a->len,
		.owner_at = owner_at,
		.zone_at = (size_t)IMAGE_QUESTION_AT + a->question->query.name_len -
			   zone_name(zone).len,
	};
	image_put(image, &place);
	a->len += image->len;
	a->n_records[section] = (uint16_t)(a->n_records[section] + image->n_records);
	return true;
}

bool answer_add(struct answer *a, enum section section, const struct rr_image *image,
		size_t owner_at)
{
	if (!answer_put(a, section, image, owner_at))
		a->truncated = true;
	return !a->truncated;
}

/* RFC 4035 3.1.4.1: the parent zone answers for a DS record, if it is served here too. */
static const struct zone *find_zone(const struct zone_set *zones, const struct query *query)
{
	struct span name = span_of(query->name, query->name_len);
	const struct zone *zone = zone_set_find(zones, name), *parent = NULL;

	if (zone && query->type == DNS_TYPE_DS && name.len > 1 && span_eq(zone_name(zone), name))
		parent = zone_set_find(zones, wire_parent(name));
	return parent ? parent : zone;
}

void answer_read(const struct serving *serving, struct span packet, struct question *question)
{
	const struct query *query = &question->query;

	question->seek.zone = NULL;
	question->is_absent = false;
	question->outcome = query_parse(packet, &question->query);
	if (question->outcome != QUERY_OK || query->class != CLASS_IN ||
	    query->type == DNS_TYPE_AXFR)
		return;
	const struct zone *zone = find_zone(serving->zones, query);
	question->is_absent = zone && zone_is_absent(zone);
	if (zone && !question->is_absent)
		question->seek = zone_seek(zone, span_of(query->name, query->name_len));
}

void answer_seek(const struct question *question)
{
	if (question->seek.zone)
		zone_seek_node(&question->seek);
}

/* ---- header and rcode ---- */

static void add_question(struct answer *a)
{
	const struct query *q = &a->question->query;
	uint8_t *at = a->out + DNS_HEAD;

	a->len = DNS_HEAD;
	if (q->name_len == 0)
		return;
	memcpy(at, q->asked.at, q->name_len);
	wire_put_u16(at + q->name_len, q->type);
	wire_put_u16(at + q->name_len + 2, q->class);
	a->len += q->name_len + 4u;
}

static void finish_head(struct answer *a)
{
	const struct query *q = &a->question->query;

	wire_put_u16(a->out, q->id);
	wire_put_u16(a->out + 2,
		     (uint32_t)(FLAG_QR | q->opcode << 11 | a->flags | (a->rcode & 15)));
	wire_put_u16(a->out + 4, q->name_len > 0);
	for (size_t i = 0; i < N_SECTIONS; i++)
		wire_put_u16(a->out + 6 + 2 * i, a->n_records[i]);
}

static void count(const struct answer *a)
{
	static const enum gtm_metric by_transport[] = {
		[ANSWER_UDP] = GTM_METRIC_QUERIES_UDP,
		[ANSWER_TCP] = GTM_METRIC_QUERIES_TCP,
		[ANSWER_TLS] = GTM_METRIC_QUERIES_TLS,
	};
	static const enum gtm_metric by_rcode[] = {
		[RCODE_NOERROR] = GTM_METRIC_NOERROR,   [RCODE_FORMERR] = GTM_METRIC_FORMERR,
		[RCODE_SERVFAIL] = GTM_METRIC_SERVFAIL, [RCODE_NXDOMAIN] = GTM_METRIC_NXDOMAIN,
		[RCODE_NOTIMP] = GTM_METRIC_OTHER,      [RCODE_REFUSED] = GTM_METRIC_REFUSED,
	};
	struct metric_block *metrics = a->serving->metrics;

	metric_add(metrics, by_transport[a->transport], 1);
	metric_add(metrics, a->rcode < ARRAY_LEN(by_rcode) ? by_rcode[a->rcode] : GTM_METRIC_OTHER,
		   1);
	tally_answer(a->serving->tally, a->question->seek.zone, a->question->query.type, a->rcode);
	if (a->truncated)
		metric_add(metrics, GTM_METRIC_TRUNCATED, 1);
	if (a->question->query.has_ecs)
		metric_add(metrics, GTM_METRIC_WITH_ECS, 1);
}

/* RFC 1996 3.10: accepted only from a primary of the zone, with its TSIG key if it has one. */
static void answer_notify(struct answer *a)
{
	const struct query *q = &a->question->query;
	const struct transfer_rule *rule =
		transfer_rule_find(a->serving->primaries, span_of(q->name, q->name_len));

	if (!rule || !transfer_is_peer(rule, a->from, a->key)) {
		a->rcode = rule || zone_set_find(a->serving->zones, span_of(q->name, q->name_len))
				   ? RCODE_REFUSED
				   : RCODE_NOTAUTH;
		return;
	}
	a->flags |= FLAG_AA;
	atomic_fetch_add(rule->n_told, 1);
	notify_bell_ring(a->serving->bell);
}

/* Over UDP, an IXFR query gets the public SOA and is retried over TCP (RFC 1995 4). Over TCP,
 * xfr_out.c has already taken the permitted ones. */
static bool is_refused_transfer(const struct answer *a)
{
	return a->question->query.type == DNS_TYPE_IXFR && a->transport != ANSWER_UDP;
}

static void answer_question(struct answer *a)
{
	switch (a->question->outcome) {
	case QUERY_OK:
		if (a->question->query.class == CLASS_CH) {
			answer_from_self(a);
			return;
		}
		if (a->question->is_absent) {
			a->rcode = RCODE_SERVFAIL;
			a->why = EDE_NOT_READY;
			return;
		}
		if (!a->question->seek.zone || is_refused_transfer(a)) {
			a->rcode = RCODE_REFUSED;
			a->why = EDE_NOT_AUTHORITATIVE;
			return;
		}
		a->flags |= FLAG_AA;
		answer_from_zone(a);
		return;
	case QUERY_COOKIE_ALONE:
		return;
	case QUERY_NOTIFY:
		answer_notify(a);
		return;
	case QUERY_FORMERR:
		a->rcode = RCODE_FORMERR;
		return;
	case QUERY_NOTIMP:
		a->rcode = RCODE_NOTIMP;
		return;
	case QUERY_BADVERS:
		a->rcode = RCODE_BADVERS;
		return;
	case QUERY_NOTAUTH:
		a->rcode = RCODE_NOTAUTH;
		return;
	case QUERY_IGNORE:
		break;
	}
	UNREACHABLE();
}

/* ---- response rate limiting ---- */

/* An attacker must not get new counters by varying the name, so nonexistent names and wildcard
 * matches count under their zone. */
static enum response_fate limit_ask(const struct answer *a)
{
	const struct query *q = &a->question->query;
	const struct zone *zone = a->question->seek.zone;
	uint8_t alike[1 + ZONE_MAX_NAME] = { a->rcode };
	struct span name = zone ? zone_name(zone) : SPAN_NONE;

	if (a->rcode == RCODE_NOERROR && a->n_records[SECTION_ANSWER] && !a->by_wildcard)
		name = span_of(q->name, q->name_len);
	if (name.len)
		memcpy(alike + 1, name.at, name.len);
	return response_limit_ask(a->serving->limit, a->from, span_of(alike, 1 + name.len),
				  loop_now(a->serving->loop));
}

/* A valid server cookie proves that the source address is not spoofed. */
static bool has_proved_address(const struct answer *a)
{
	struct span cookie = a->question->query.cookie;

	return cookie.len && cookie_is_ours(server_cookies(a->serving->self), cookie, a->from,
					    loop_wall_s(a->serving->loop));
}

/* Returns false if the response is dropped. */
static bool pass_limit(struct answer *a)
{
	enum response_fate fate = limit_ask(a);

	if (fate == RESPONSE_LEAVES || has_proved_address(a))
		return true;
	metric_add(a->serving->metrics, GTM_METRIC_LIMITED, 1);
	if (fate == RESPONSE_IS_DROPPED)
		return false;
	memset(a->n_records, 0, sizeof(a->n_records));
	a->len = DNS_HEAD;
	add_question(a);
	a->truncated = true;
	return true;
}

struct asker {
	const struct addr *from;
	enum answer_transport transport;
	const struct tsig_key *key; /* TSIG; NULL: unsigned */
};

// NOLINTBEGIN(readability-non-const-parameter): `out` is written, through a.out
static size_t compose(const struct serving *serving, const struct question *question,
		      const struct asker *asker, uint8_t *out, size_t out_len)
// NOLINTEND(readability-non-const-parameter)
{
	const struct query *q = &question->query;
	struct answer a = { .serving = serving,
			    .question = question,
			    .from = asker->from,
			    .key = asker->key,
			    .transport = asker->transport,
			    .out = out };

	if (a.transport == ANSWER_UDP)
		out_len = MIN(out_len, q->udp_bytes);
	a.flags = q->recursion_desired ? FLAG_RD : 0;
	add_question(&a);
	/* The options are sent even if they and the question alone exceed the limit. */
	a.room = MAX(out_len, a.len + answer_opt_room(&a)) - answer_opt_room(&a);
	answer_question(&a);
	if (serving->limit && a.transport == ANSWER_UDP && !pass_limit(&a))
		return 0;
	if (a.truncated)
		a.flags |= FLAG_TC;
	answer_add_opt(&a);
	finish_head(&a);
	count(&a);
	return a.len;
}

/* ---- TSIG (RFC 8945) ---- */

static size_t answer_signed(const struct serving *serving, const struct question *question,
			    const struct asker *unknown, uint8_t *out, size_t out_len)
{
	const struct query *q = &question->query;
	int64_t now_s = loop_wall_s(serving->loop);
	struct question wrong;
	struct tsig_session session;

	bool is_signed = tsig_open(serving->keys, q->packet, q->signature_at, now_s, &session);
	if (!is_signed || session.error) {
		wrong = *question;
		wrong.outcome = is_signed ? QUERY_NOTAUTH : QUERY_FORMERR;
		question = &wrong;
	}
	if (!is_signed)
		return compose(serving, question, unknown, out, out_len);
	if (unknown->transport == ANSWER_UDP)
		out_len = MIN(out_len, q->udp_bytes);
	out_len = MAX(out_len, tsig_room(&session)) - tsig_room(&session);
	const struct asker asker = { unknown->from, unknown->transport, session.key };
	size_t len = compose(serving, question, &asker, out, out_len);
	return len ? tsig_sign(&session, out, len, now_s) : 0;
}

/* ---- query log and dnstap ---- */

/* The rcode's upper bits are in the OPT. Of the rcodes sent, only BADVERS has any. */
static unsigned rcode_of(const struct question *question, struct span answer)
{
	if (question->outcome == QUERY_BADVERS)
		return RCODE_BADVERS;
	return answer.len ? answer.at[3] & 15 : RCODE_NOERROR;
}

static void tell(const struct serving *serving, const struct question *question,
		 const struct addr *from, enum answer_transport transport, struct span answer)
{
	static const struct {
		enum dnstap_way way;
		const char *word;
	} over[] = { [ANSWER_UDP] = { DNSTAP_UDP, "udp" },
		     [ANSWER_TCP] = { DNSTAP_TCP, "tcp" },
		     [ANSWER_TLS] = { DNSTAP_TLS, "tls" } };
	const struct audience *audience = serving->audience;
	const struct query_line line = { .query = &question->query,
					 .from = from,
					 .over = over[transport].word,
					 .rcode = rcode_of(question, answer),
					 .answer_bytes = answer.len };

	if (audience->log)
		query_log_tell(audience->log, &line);
	if (audience->tap &&
	    !dnstap_tell(audience->tap, from, over[transport].way, question->query.packet, answer))
		metric_add(serving->metrics, GTM_METRIC_TAP_LOST, 1);
}

size_t answer_write(const struct serving *serving, const struct question *question,
		    const struct addr *from, enum answer_transport transport, uint8_t *out,
		    size_t out_len)
{
	if (question->outcome == QUERY_IGNORE) {
		metric_add(serving->metrics, GTM_METRIC_IGNORED, 1);
		return 0;
	}
	const struct asker asker = { from, transport, NULL };
	size_t len = question->query.signature_at
			     ? answer_signed(serving, question, &asker, out, out_len)
			     : compose(serving, question, &asker, out, out_len);
	if (serving->audience)
		tell(serving, question, from, transport, span_of(out, len));
	return len;
}

size_t answer_make(const struct serving *serving, struct span packet, const struct addr *from,
		   enum answer_transport transport, uint8_t *out, size_t out_len)
{
	struct question question;

	answer_read(serving, packet, &question);
	return answer_write(serving, &question, from, transport, out, out_len);
}
