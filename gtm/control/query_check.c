/* SPDX-License-Identifier: Apache-2.0
 *
 * query_check: the query goes over TCP, where no answer is truncated or rate-limited. Expected and
 * received records are printed in one canonical form, and compared as sets of texts.
 */
#include "gtm/control/query_check.h"

#include "core/base/error.h"
#include "daemon/rollout/check_token.h"
#include "gtm/control/control_priv.h"
#include "gtm/steer/table_rows.h"
#include "gtm/update/update_parse.h"
#include "gtm/xfr/dns_tcp_client.h"
#include "gtm/zone/rdata_print.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"

enum {
	SHOWN_BYTES = 120, /* of each set, in a failure */
	MAX_CNAME_QUERIES = 8,
};

struct query_check {
	const struct rollout_check *check;
	struct check_runner *runner;
	uint16_t type;
	struct zone_rdata *reader;
	json_t *expected, *received; /* sets, as the keys of objects */
	struct dns_exchange *exchange;
	int rcode; /* -1: the response cannot be parsed */
	unsigned n_cname_queries;
	bool has_external_target; /* a CNAME leads out of this GTM's zones */
};

static void query_check_stop(void *state)
{
	struct query_check *attempt = state;

	dns_exchange_cancel(attempt->exchange);
	zone_rdata_free(attempt->reader);
	json_decref(attempt->expected);
	json_decref(attempt->received);
	free(attempt);
}

/* NULL: out of memory. The type is 0 if it is unknown. */
static struct query_check *query_check_new(const struct rollout_check *check)
{
	struct query_check *attempt = malloc(sizeof(*attempt));

	if (!attempt)
		return NULL;
	*attempt = (struct query_check){ .check = check,
					 .expected = json_object(),
					 .received = json_object() };
	(void)zone_type_parse(span_str(check->type), &attempt->type);
	if (zone_rdata_new(&attempt->reader) < 0)
		query_check_stop(TAKE(attempt));
	return attempt;
}

/* ---- sets of records ---- */

/* The strings of a TXT record are joined, as SPF and DKIM do. False: out of memory. */
static bool add_check_record(const struct query_check *attempt, json_t *set, struct span rdata)
{
	const struct span names = zone_type_names(attempt->type, rdata);
	CLEANUP(buf_fini) struct buf lower, text;

	buf_init(&lower, SIZE_MAX);
	buf_init(&text, SIZE_MAX);
	buf_add(&lower, rdata);
	for (size_t i = 0; !lower.failed && i < names.len; i++)
		lower.at[(size_t)(names.at - rdata.at) + i] = wire_lower(names.at[i]);
	if (attempt->type == DNS_TYPE_TXT) {
		for (; rdata.len; rdata = span_from(rdata, 1u + rdata.at[0]))
			buf_add(&text, span_first(span_from(rdata, 1), rdata.at[0]));
	} else {
		rdata_print(&text, attempt->reader, attempt->type, buf_span(&lower));
	}
	return !lower.failed && json_object_set_new_nocheck(set, buf_text(&text), json_true()) == 0;
}

/* Returns NULL, or the error. YAML removes the quotes of a TXT record, so they are optional. */
static const char *add_expected_record(const struct query_check *attempt, const char *text)
{
	if (attempt->type == DNS_TYPE_TXT && text[0] != '"')
		return json_object_set_new(attempt->expected, text, json_true()) ? "out of memory"
										 : NULL;
	int r = zone_rdata_read(attempt->reader, span_str(attempt->check->type), span_str(text),
				span_of("", 1));
	if (r == ZONE_RDATA_INVALID)
		return zone_rdata_message(attempt->reader);
	return r >= 0 && add_check_record(attempt, attempt->expected,
					  zone_rdata_bytes(attempt->reader))
		       ? NULL
		       : "out of memory";
}

static void print_check_records(struct buf *out, json_t *set)
{
	size_t start = out->len;

	for (void *at = json_object_iter(set); at; at = json_object_iter_next(set, at))
		buf_printf(out, "%s%s", out->len > start ? ", " : "", json_object_iter_key(at));
	if (json_object_size(set) == 0)
		buf_add_str(out, "no record");
	if (out->len > start + SHOWN_BYTES) {
		out->len = start + SHOWN_BYTES;
		buf_add_str(out, "...");
	}
}

static void query_check_validate(struct conf *conf, const struct rollout_check *check)
{
	struct query_check *attempt = query_check_new(check);
	uint8_t name[ZONE_MAX_NAME];

	if (!attempt) {
		conf_error(conf, &check->name, "out of memory");
		return;
	}
	if (!zone_name_from_text(check->name, name) || strpbrk(check->name, " :@"))
		conf_error(conf, &check->name, "expected a domain name, such as www.example.com");
	/* RFC 6895 3.1: types 128 to 255, such as AXFR and ANY, have no records. */
	bool is_data_type = attempt->type && (attempt->type < 128 || attempt->type > 255);
	if (!is_data_type)
		conf_error(conf, &check->type,
			   "expected a record type, such as A, AAAA, MX or TXT");
	for (size_t i = 0; is_data_type && i < check->n_answers; i++) {
		const char *error = add_expected_record(attempt, check->answers[i]);

		if (error)
			conf_error(conf, &check->answers[i], "%s", error);
	}
	query_check_stop(attempt);
}

/* ---- the query ---- */

static bool check_answers_match(const struct query_check *attempt)
{
	const struct rollout_check *check = attempt->check;
	json_t *received = attempt->received;
	size_t n = json_object_size(received);

	if (!check->has_answers && (json_object_get(received, STEER_NULL_IPV4) ||
				    json_object_get(received, STEER_NULL_IPV6)))
		return false; /* the answer of a geolocation rule that has no address */
	if (!check->has_answers)
		return check->rcode != RCODE_NOERROR || n > 0 || attempt->has_external_target;
	for (void *at = json_object_iter(received); at; at = json_object_iter_next(received, at)) {
		if (!json_object_get(attempt->expected, json_object_iter_key(at)))
			return false;
	}
	return check->subset ? n > 0 : n == json_object_size(attempt->expected);
}

static void write_check_query(const struct query_check *attempt, struct span name, struct buf *out)
{
	const struct prefix *subnet = &attempt->check->subnet;
	const struct span network = span_of(subnet->ip, (subnet->bits + 7u) / 8);
	const uint64_t token = check_token_get();
	uint8_t head[DNS_MIN_UDP];
	size_t len = wire_put_query(head, 0, 0, name, attempt->type);

	wire_put_u16(head + 10, 1); /* one additional record */
	buf_add(out, span_of(head, len));
	buf_add_byte(out, 0);
	buf_add_u16(out, DNS_TYPE_OPT);
	buf_add_u16(out, DNS_MAX_UDP);
	buf_add(out, SPAN_LIT("\0\0\0\0"));
	buf_add_u16(out, 4 + sizeof(token) + (subnet->len ? 8 + network.len : 0));
	buf_add_u16(out, OPTION_COOKIE);
	buf_add_u16(out, sizeof(token));
	buf_add(out, span_of(&token, sizeof(token)));
	if (!subnet->len)
		return;
	buf_add_u16(out, OPTION_ECS);
	buf_add_u16(out, 4 + network.len);
	buf_add_u16(out, subnet->len == 4 ? 1 : 2);
	buf_add_byte(out, subnet->bits);
	buf_add_byte(out, 0);
	buf_add(out, network);
}

/* An answer ends with a CNAME if its target is in another zone, or if the CNAMEs form a loop. */
static bool query_cname_target(struct query_check *attempt, struct span target)
{
	CLEANUP(buf_fini) struct buf query;

	buf_init(&query, DNS_MIN_UDP);
	write_check_query(attempt, target, &query);
	if (query.failed || ++attempt->n_cname_queries > MAX_CNAME_QUERIES)
		return false;
	dns_exchange_continue(attempt->exchange, buf_span(&query));
	return true;
}

static bool on_query_check_message(struct span message, void *arg)
{
	struct query_check *attempt = arg;
	struct cursor c = cursor_over(message);
	CLEANUP(arena_fini) struct arena arena;
	struct update_record record = { .type = 0 };

	arena_init(&arena, SIZE_MAX);
	cursor_skip(&c, DNS_HEAD);
	wire_skip_name(&c);
	cursor_skip(&c, 4);
	uint16_t n_answers = wire_get_u16(message.at + 6);
	for (size_t i = 0; i < n_answers && !c.failed; i++) {
		if (update_parse_record(message, &c, &arena, &record) < 0)
			c.failed = true;
		if (!c.failed && record.type == attempt->type)
			c.failed = !add_check_record(attempt, attempt->received, record.rdata);
	}
	int rcode = c.failed ? -1 : message.at[3] & 15;
	attempt->has_external_target = attempt->n_cname_queries && rcode == RCODE_REFUSED;
	attempt->rcode = attempt->has_external_target ? RCODE_NOERROR : rcode;
	bool is_partial = rcode == RCODE_NOERROR && record.type == DNS_TYPE_CNAME &&
			  !json_object_size(attempt->received) && !wire_get_u16(message.at + 8);
	return !is_partial || !query_cname_target(attempt, record.rdata);
}

static void on_query_check_end(const struct dns_exchange_end *end, void *arg)
{
	struct query_check *attempt = arg;
	const struct rollout_check *check = attempt->check;
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, SIZE_MAX);
	attempt->exchange = NULL;
	if (end->error || attempt->rcode < 0) {
		check_runner_fail(attempt->runner, "expected a response, received none (%s)",
				  end->error ? end->error : "it cannot be parsed");
	} else if (attempt->n_cname_queries > MAX_CNAME_QUERIES) {
		check_runner_fail(attempt->runner,
				  "received a CNAME chain that loops or is too long");
	} else if (attempt->rcode != check->rcode) {
		check_runner_fail(attempt->runner, "expected %s, received %s",
				  dns_rcode_text((unsigned)check->rcode),
				  dns_rcode_text((unsigned)attempt->rcode));
	} else if (check_answers_match(attempt)) {
		check_runner_pass(attempt->runner);
	} else if (!check->has_answers) {
		check_runner_fail(attempt->runner, "expected a record, received %s",
				  json_object_size(attempt->received) ? "the null address"
								      : "an empty answer");
	} else {
		print_check_records(&text, attempt->expected);
		buf_add_str(&text, "; received ");
		print_check_records(&text, attempt->received);
		check_runner_fail(attempt->runner, "expected %s%.*s",
				  check->subset ? "a subset of " : "", SPAN_FMT(buf_span(&text)));
	}
}

static int send_query_check(struct query_check *attempt, struct loop *loop,
			    const struct addr *listen)
{
	const struct dns_exchange_conf conf = { .loop = loop,
						.server = check_runner_address(listen),
						.timeout_ms = attempt->check->timeout_ms,
						.on_message = on_query_check_message,
						.on_end = on_query_check_end,
						.arg = attempt };
	CLEANUP(buf_fini) struct buf query;
	uint8_t name[ZONE_MAX_NAME];
	size_t name_len = zone_name_from_text(attempt->check->name, name);

	buf_init(&query, DNS_MIN_UDP);
	write_check_query(attempt, span_of(name, name_len), &query);
	for (size_t i = 0; i < attempt->check->n_answers; i++)
		query.failed |= add_expected_record(attempt, attempt->check->answers[i]) != NULL;
	return query.failed
		       ? err_new(-ENOMEM)
		       : err_pass(dns_exchange_start(&conf, buf_span(&query), &attempt->exchange));
}

static void *query_check_start(void *arg, const struct rollout_check *check,
			       struct check_runner *runner)
{
	const struct gtm_control *control = OBJ_CAST(struct gtm_control, arg, CONTROL_KIND);
	const struct gtm_dns_conf *dns = &control->config->gtm->dns;
	struct query_check *attempt = dns->n_listen ? query_check_new(check) : NULL;

	if (!attempt) {
		check_runner_fail(runner, "%s",
				  dns->n_listen ? "out of memory" : "this GTM has no dns.listen");
		return NULL;
	}
	attempt->runner = runner;
	int r = send_query_check(attempt, control->loop, &dns->listen[0]);
	if (r < 0)
		check_runner_fail(runner, "cannot send the query: %s; check dns.listen",
				  err_text(r));
	return attempt;
}

const struct check_driver query_check_driver = { .validate = query_check_validate,
						 .start = query_check_start,
						 .stop = query_check_stop };
