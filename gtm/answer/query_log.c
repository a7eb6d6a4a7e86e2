/* SPDX-License-Identifier: Apache-2.0
 *
 * query_log: passes each query and its response to the query log, dnstap and the recorder. The log
 * samples by counting, like dnstap, and not at random.
 */
#include "gtm/answer/query_log.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/edns.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/query_parse.h"
#include "gtm/steer/query_log_reason.h"
#include "gtm/steer/table_rows.h"
#include "gtm/zone/record_types.h"

enum { ANONYMOUS_V4_BITS = 24, ANONYMOUS_V6_BITS = 48 }; /* as in addr_network() */

struct query_log {
	const struct query_log_conf *conf; /* borrowed */
	bool truncates;
	_Atomic uint32_t n_seen;
	struct log_site site;
};

struct query_line {
	const struct query *query;
	const struct addr *from;
	const char *transport; /* "udp" */
	unsigned rcode;
	size_t answer_bytes; /* 0: dropped */
	const struct steer_table *table;
	int32_t steered; /* the name's index in `table`, or ZONE_NO_STEER */
};

int query_log_new(const struct query_log_conf *conf, bool truncates, struct query_log **ret_log)
{
	struct query_log *log = calloc(1, sizeof(*log));

	if (!log)
		return err_new(-ENOMEM);
	log->conf = conf;
	log->truncates = truncates;
	log->site.max_per_s = conf->max_per_s;
	*ret_log = log;
	return 0;
}

void query_log_free(struct query_log *log)
{
	free(log);
}

static const char *rcode_text(const struct query_line *line)
{
	return line->answer_bytes ? dns_rcode_text(line->rcode) : "dropped";
}

static struct prefix query_subnet(const struct query *query)
{
	struct prefix subnet = { .len = query->ecs_family == 1 ? 4 : 16,
				 .bits = query->ecs_source_bits };

	if (query->ecs_bytes.len)
		memcpy(subnet.ip, query->ecs_bytes.at, MIN(query->ecs_bytes.len, subnet.len));
	return subnet;
}

static bool line_has_subnet(const struct query_line *line)
{
	return line->query->has_ecs && line->rcode != RCODE_FORMERR;
}

/* `nested` is as the text of steer_reason_nested(). */
static struct steer_reason line_reason(const struct query_line *line, char *nested)
{
	const struct query *query = line->query;
	const struct client_net client = edns_client_net(query, line->from);
	struct steer_reason reason =
		steer_reason_of(line->table, (size_t)line->steered, query->type, &client);

	reason.is_diverted |= steer_reason_nested(line->table, (size_t)line->steered, query->type,
						  &client, nested);
	return reason;
}

/* A subnet matches if it overlaps a listed network, so a client's address finds its /24. */
static bool is_always_logged(const struct query_log *log, const struct query_line *line)
{
	const struct query_log_conf *conf = log->conf;

	if (conf->n_always && line_has_subnet(line) && line->query->ecs_source_bits) {
		const struct prefix subnet = query_subnet(line->query);

		for (size_t i = 0; i < conf->n_always; i++) {
			if (prefix_covers(&conf->always[i], &subnet) ||
			    prefix_covers(&subnet, &conf->always[i]))
				return true;
		}
	}
	return prefixes_have(conf->always, conf->n_always, line->from);
}

/* The number of queries that the line stands for; 0: it is not written. */
static uint32_t line_weight(struct query_log *log, const struct query_line *line)
{
	const struct query_log_conf *conf = log->conf;

	if (is_always_logged(log, line))
		return 1;
	if (conf->queries != QUERY_LOG_ALL && line->steered == ZONE_NO_STEER)
		return 0;
	if (conf->queries == QUERY_LOG_DIVERTED && !line_reason(line, NULL).is_diverted)
		return 0;
	uint32_t n_seen = atomic_fetch_add_explicit(&log->n_seen, 1, memory_order_relaxed);
	return n_seen % conf->one_in ? 0 : conf->one_in;
}

static struct prefix shown_subnet(const struct query *query, bool truncates)
{
	struct prefix subnet = query_subnet(query);
	uint8_t anonymous_bits = subnet.len == 4 ? ANONYMOUS_V4_BITS : ANONYMOUS_V6_BITS;

	return truncates && subnet.bits > anonymous_bits ? prefix_cut(subnet, anonymous_bits)
							 : subnet;
}

static const char *line_type(const struct query_line *line, char text[ZONE_TYPE_TEXT])
{
	if (line->query->opcode == OPCODE_UPDATE)
		return "UPDATE";
	return line->query->name_len ? zone_type_text(line->query->type, text) : "-";
}

/* Returns the number of fields, at most 5. */
static size_t put_steering_fields(const struct query_line *line, char nested[STEER_NESTED_TEXT_MAX],
				  struct log_field *fields)
{
	const struct steer_reason reason = line_reason(line, nested);
	size_t n = 0;

	fields[n++] = kv_str("region", reason.region ? reason.region : "-");
	fields[n++] = kv_str("reason", reason.word);
	if (reason.skipped)
		fields[n++] = kv_str("skipped", reason.skipped);
	if (reason.rule)
		fields[n++] = kv_uint("rule", reason.rule);
	if (nested[0])
		fields[n++] = kv_str("nested", nested);
	return n;
}

static void query_log_write(struct query_log *log, const struct query_line *line)
{
	enum { N_FIXED = 7, N_OPTIONAL = 6 };
	const struct query *query = line->query;
	char name[ZONE_MAX_NAME * 4], type[ZONE_TYPE_TEXT], subnet[PREFIX_TEXT_MAX];
	char nested[STEER_NESTED_TEXT_MAX];
	uint32_t weight = line_weight(log, line);
	size_t n = N_FIXED;

	if (!weight || !log_wants(LOG_LEVEL_INFO))
		return;
	if (query->name_len)
		zone_name_to_text(span_of(query->name, query->name_len), name, sizeof(name));
	struct log_field fields[N_FIXED + N_OPTIONAL] = {
		kv_client("client", line->from),
		kv_str("over", line->transport),
		kv_str("name", query->name_len ? name : "-"),
		kv_str("type", line_type(line, type)),
		kv_str("answer", rcode_text(line)),
		kv_uint("bytes", line->answer_bytes),
		kv_uint("weight", weight),
	};
	if (line_has_subnet(line)) {
		const struct prefix shown = shown_subnet(query, log->truncates);

		fields[n++] = kv_str("subnet", prefix_text(&shown, subnet));
	}
	if (line->steered != ZONE_NO_STEER)
		n += put_steering_fields(line, nested, fields + n);
	log_write(&log->site, LOG_LEVEL_INFO, "dns.query", fields, n);
}

/* `tail --dns` reads only new queries, so one ring serves them all. */
static void query_record(const struct answer_context *ctx, const struct query_line *line)
{
	const struct query *query = line->query;
	struct record_ring *ring = &ctx->recorder->rings[REQUEST_SERVED];
	struct request_record *record = record_ring_reserve(ring);
	char name[ZONE_MAX_NAME * 4] = "-", type[ZONE_TYPE_TEXT];

	*record = (struct request_record){
		.ended_at = loop_now(ctx->loop),
		.bytes = line->answer_bytes,
		.client = ctx->truncates_clients ? addr_network(line->from).v6 : line->from->v6,
	};
	if (query->name_len)
		zone_name_to_text(span_of(query->name, query->name_len), name, sizeof(name));
	uint8_t *at = recorder_put(record->fields, RECORDED_NAME, span_str(name));
	at = recorder_put(at, RECORDED_TYPE, span_str(line_type(line, type)));
	at = recorder_put(at, RECORDED_RCODE, span_str(rcode_text(line)));
	at = recorder_put(at, RECORDED_TRANSPORT, span_str(line->transport));
	if (line_has_subnet(line)) {
		const struct prefix subnet = shown_subnet(query, ctx->truncates_clients);

		at = recorder_put(at, RECORDED_SUBNET, span_of(&subnet, sizeof(subnet)));
	}
	if (line->steered != ZONE_NO_STEER) {
		const struct steer_reason reason = line_reason(line, NULL);

		at = recorder_put(at, RECORDED_SERVICE,
				  span_str(line->table->conf->names[line->steered].service));
		at = recorder_put(at, RECORDED_ANSWER_REGION, span_str(reason.region));
		at = recorder_put(at, RECORDED_STEERING, span_str(reason.word));
	}
	recorder_commit(ring, at);
}

/* The rcode's upper bits are in the OPT. Of the rcodes sent, only BADVERS has any. */
static unsigned response_rcode(const struct dns_request *question, struct span answer)
{
	if (question->outcome == QUERY_BADVERS)
		return RCODE_BADVERS;
	return answer.len ? answer.at[3] & 15 : RCODE_NOERROR;
}

void log_query(const struct answer_context *ctx, const struct dns_request *question,
	       const struct addr *from, enum answer_transport transport, struct span answer,
	       int32_t steered)
{
	static const struct {
		enum dnstap_transport transport;
		const char *text;
	} over[] = { [ANSWER_UDP] = { DNSTAP_UDP, "udp" },
		     [ANSWER_TCP] = { DNSTAP_TCP, "tcp" },
		     [ANSWER_TLS] = { DNSTAP_TLS, "tls" } };
	const struct query_sinks *sinks = ctx->sinks;
	const struct query_line line = { .query = &question->query,
					 .from = from,
					 .transport = over[transport].text,
					 .rcode = response_rcode(question, answer),
					 .answer_bytes = answer.len,
					 .table = ctx->steer,
					 .steered = steered };

	if (recorder_is_watched(ctx->recorder) &&
	    recorder_admits(ctx->recorder, loop_now(ctx->loop)))
		query_record(ctx, &line);
	if (!sinks)
		return;
	if (sinks->log)
		query_log_write(sinks->log, &line);
	if (sinks->tap && !dnstap_log(sinks->tap, from, over[transport].transport,
				      question->query.packet, answer))
		metric_add(ctx->metrics, GTM_METRIC_TAP_LOST, 1);
}
