/* SPDX-License-Identifier: Apache-2.0
 *
 * query_log: passes each query and its response to the query log and to dnstap. The log samples
 * by counting, like dnstap, and not at random.
 */
#include "gtm/answer/query_log.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/zone/rdata_parse.h"

struct query_log {
	uint32_t one_in;
	_Atomic uint32_t n_seen;
	struct log_site site;
};

struct query_line {
	const struct query *query;
	const struct addr *from;
	const char *transport; /* "udp" */
	unsigned rcode;
	size_t answer_bytes; /* 0: dropped */
};

int query_log_new(const struct query_log_conf *conf, struct query_log **ret_log)
{
	struct query_log *log = calloc(1, sizeof(*log));

	if (!log)
		return err_new(-ENOMEM);
	log->one_in = conf->one_in;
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
	static const char *const codes[] = {
		[RCODE_NOERROR] = "NOERROR",   [RCODE_FORMERR] = "FORMERR",
		[RCODE_SERVFAIL] = "SERVFAIL", [RCODE_NXDOMAIN] = "NXDOMAIN",
		[RCODE_NOTIMP] = "NOTIMP",     [RCODE_REFUSED] = "REFUSED",
		[RCODE_YXDOMAIN] = "YXDOMAIN", [RCODE_NOTAUTH] = "NOTAUTH",
		[RCODE_BADVERS] = "BADVERS",
	};

	if (line->answer_bytes == 0)
		return "dropped";
	return line->rcode < ARRAY_LEN(codes) && codes[line->rcode] ? codes[line->rcode] : "other";
}

static void query_log_write(struct query_log *log, const struct query_line *line)
{
	const struct query *query = line->query;
	char name[ZONE_MAX_NAME * 4], type[ZONE_TYPE_TEXT];

	if (atomic_fetch_add_explicit(&log->n_seen, 1, memory_order_relaxed) % log->one_in ||
	    !log_wants(LOG_LEVEL_INFO))
		return;
	if (query->name_len)
		zone_name_to_text(span_of(query->name, query->name_len), name, sizeof(name));
	const struct log_field fields[] = {
		kv_client("client", line->from),
		kv_str("over", line->transport),
		kv_str("name", query->name_len ? name : "-"),
		kv_str("type", query->name_len ? zone_type_text(query->type, type) : "-"),
		kv_str("answer", rcode_text(line)),
		kv_uint("bytes", line->answer_bytes),
		kv_uint("weight", log->one_in),
	};
	log_write(&log->site, LOG_LEVEL_INFO, "dns.query", fields, ARRAY_LEN(fields));
}

/* The rcode's upper bits are in the OPT. Of the rcodes sent, only BADVERS has any. */
static unsigned response_rcode(const struct dns_request *question, struct span answer)
{
	if (question->outcome == QUERY_BADVERS)
		return RCODE_BADVERS;
	return answer.len ? answer.at[3] & 15 : RCODE_NOERROR;
}

void log_query(const struct answer_context *ctx, const struct dns_request *question,
	       const struct addr *from, enum answer_transport transport, struct span answer)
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
					 .answer_bytes = answer.len };

	if (sinks->log)
		query_log_write(sinks->log, &line);
	if (sinks->tap && !dnstap_log(sinks->tap, from, over[transport].transport,
				      question->query.packet, answer))
		metric_add(ctx->metrics, GTM_METRIC_TAP_LOST, 1);
}
