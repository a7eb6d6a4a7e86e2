/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_wait: polls the drained edges and a GTM. The traffic has left when DNS no longer answers
 * with those edges, cached answers have expired, and no edge has had a request for a while. It
 * never leaves a primary, even if no client writes at the moment.
 */
#include "ctl/lib/drain_wait.h"

#include <poll.h>

#include "core/base/plain_text.h"
#include "ctl/lib/request_query.h"
#include "daemon/problems/cluster_problems.h"

enum {
	POLL_MS = 1000,
	POLL_TIMEOUT_MS = 2000,
	PROGRESS_MS = 5000, /* and between polls of the GTM */
	GOSSIP_MS = 2000,   /* until all GTMs know of a change */
	MIN_QUIET_S = 5,
	MAX_QUIET_S = 30,
};

#define UNCONFIRMED "no GTM has confirmed the drain"

struct drain_wait {
	struct ctl *ctl;
	const struct drain_target *target;
	const char *region; /* also of a drained edge */
	json_t *edges;      /* by name */
	json_t *gtms;       /* for drain_ask_gtm() */
	bool has_gtms;
	int n_denials; /* consecutive answers that the drain is not in force */
	int64_t ttl_s;
	char in_dns[384];  /* why DNS may still answer with the edges; "": it does not */
	mono_t expires_at; /* of cached answers; MONO_NEVER while `in_dns` is set */
	bool has_primaries;
	char claimed[256]; /* the service that `writes` names */
	char writes[512];  /* why the edges still get writes; "": they do not */
	long long n_open, rps;
	size_t n_busy; /* edges */
};

/* ---- the members ---- */

/* Has the members and the primaries. For an edge, it also has those services' health. */
static json_t *drained_status(struct ctl *ctl, const struct drain_target *target)
{
	const char *path = target->region ? "/status?fields=view,primary&services=none"
					  : "/status?fields=view,primary&services=listed";

	return command_try_get(ctl,
			       (struct api_request){ .path = path,
						     .at = target->region ? "@gtm" : target->edge,
						     .is_paged = !target->precedes_eviction });
}

static const json_t *status_members(const json_t *status)
{
	return json_object_get(json_object_get(status, "view"), "members");
}

static bool is_drained_edge(const json_t *member, const char *region)
{
	return has_role(member, "edge") && has_text(member, "region", region) &&
	       !has_text(member, "state", "left");
}

bool drain_needs_gtm(const json_t *member)
{
	return has_role(member, "gtm") && !has_text(member, "state", "left");
}

const json_t *drain_ask_gtm(struct ctl *ctl, struct api_request request, json_t *answers)
{
	json_t *answer = command_try_get(ctl, request);

	if (answer)
		json_object_set_new(answers, request.at, answer);
	return json_object_get(answers, request.at);
}

/* ---- writes ---- */

static const json_t *status_primaries(const json_t *status)
{
	return json_object_get(json_object_get(status, "primary"), "services");
}

/* Whether another edge of this edge's region takes the service's writes in its place. */
static bool has_standby_edge(const json_t *status, const char *service)
{
	JSON_EACH (member, status_members(status)) {
		if (!has_text(member, "region", string_at(status, "region")) ||
		    has_text(member, "name", string_at(status, "node")) ||
		    !has_live_state(member) || flag_at(member, "draining"))
			continue;
		JSON_EACH (each, json_object_get(member, "services")) {
			if (has_text(each, "name", service) && !has_text(each, "health", "down"))
				return true;
		}
	}
	return false;
}

static bool target_gets_writes(const struct drain_target *target, const json_t *status,
			       const json_t *primary)
{
	if (target->region)
		return primary_is_claimed_by(primary, target->region) &&
		       (!target->service || has_text(primary, "name", target->service));
	return primary_is_claimed_by(primary, string_at(status, "region")) &&
	       !has_standby_edge(status, string_at(primary, "name"));
}

void drain_warn_of_last_edge(struct ctl *ctl, const struct drain_target *target)
{
	CLEANUP(json_drop) json_t *status = drained_status(ctl, target);

	JSON_EACH (primary, status_primaries(status)) {
		if (target_gets_writes(target, status, primary))
			command_warn(ctl,
				     "warning: %s was the last edge in rotation, and "
				     "region " PRIMARY_DRAINED_TEXT,
				     string_at(status, "node"), string_at(status, "region"),
				     string_at(primary, "name"));
	}
}

/* The last answer applies without a new one, and until another region has become the primary. */
static void wait_poll_writes(struct drain_wait *wait)
{
	CLEANUP(json_drop) json_t *status = drained_status(wait->ctl, wait->target);
	bool is_settled = status != NULL;

	JSON_EACH (primary, status_primaries(status)) {
		if (target_gets_writes(wait->target, status, primary)) {
			snprintf(wait->writes, sizeof(wait->writes),
				 "%s is still the primary of service %s, and gets its writes until "
				 "the database is switched over",
				 wait->region, string_at(primary, "name"));
			snprintf(wait->claimed, sizeof(wait->claimed), "%s",
				 string_at(primary, "name"));
			return;
		}
		if (has_text(primary, "name", wait->claimed))
			is_settled &= !has_text(primary, "state", "none");
	}
	if (is_settled)
		wait->writes[0] = '\0';
}

/* ---- DNS ---- */

static void wait_list_edges(struct drain_wait *wait, const json_t *status)
{
	CLEANUP(json_drop) json_t *before = wait->edges;

	wait->edges = json_object();
	JSON_EACH (member, status_members(status)) {
		if (is_drained_edge(member, wait->region))
			json_object_set_new(wait->edges, string_at(member, "name"), json_object());
	}
	json_object_update_existing(wait->edges, before);
}

/* Returns the percentage of the clients that DNS still sends, or -1 if the drain has ended. */
static long long wait_region_keeps_pct(const struct drain_wait *wait, const json_t *status)
{
	JSON_EACH (one, json_object_get(status, "overrides")) {
		if (has_text(one, "region", wait->region) && number_at(one, "will_keep_pct") == 0 &&
		    span_eq(span_at(one, "service"), span_str(wait->target->service)))
			return number_at(one, "keeps_pct");
	}
	return -1;
}

/* Sets the longest TTL of the region's names. Returns a name whose clients have no other region. */
static const char *wait_read_names(struct drain_wait *wait, const json_t *status)
{
	const char *service = wait->target->service, *stranded = NULL;

	JSON_EACH (name, json_object_get(status, "steering")) {
		JSON_EACH (site, json_object_get(name, "regions")) {
			if (!has_text(site, "region", wait->region) ||
			    (service && !has_text(name, "service", service)))
				continue;
			wait->ttl_s = MAX(wait->ttl_s, (int64_t)number_at(name, "ttl_s"));
			/* Draining edges do not count as live, and are the last resort. */
			if (flag_at(name, "known") && flag_at(site, "in_dns") &&
			    !flag_at(site, "up") &&
			    (wait->target->region || !number_at(site, "live_edges")))
				stranded = string_at(name, "name");
		}
	}
	return stranded;
}

static void wait_read_gtm(struct drain_wait *wait, const json_t *status)
{
	const char *stranded = wait_read_names(wait, status);
	long long keeps_pct = 0;

	if (wait->target->region) {
		wait_list_edges(wait, status);
		keeps_pct = wait_region_keeps_pct(wait, status);
		wait->n_denials = keeps_pct < 0 ? wait->n_denials + 1 : 0;
	}
	JSON_EACH (member, wait->target->region ? NULL : status_members(status)) {
		if (json_object_get(wait->edges, string_at(member, "name")) &&
		    has_live_state(member) && !flag_at(member, "draining"))
			keeps_pct = 100;
	}
	wait->in_dns[0] = '\0';
	if (keeps_pct < 0)
		snprintf(wait->in_dns, sizeof(wait->in_dns), UNCONFIRMED);
	else if (keeps_pct)
		snprintf(wait->in_dns, sizeof(wait->in_dns),
			 "DNS still sends %lld%% of the clients", keeps_pct);
	else if (stranded)
		snprintf(wait->in_dns, sizeof(wait->in_dns),
			 "DNS fails open for %s, whose clients have no other healthy region",
			 stranded);
}

/* Where no edge sees the traffic, only the GTMs can show that it has left. */
static void wait_poll_each_gtm(struct drain_wait *wait, const json_t *status,
			       struct api_request request)
{
	JSON_EACH (member, status_members(status)) {
		if (!drain_needs_gtm(member))
			continue;
		request.at = string_at(member, "name");
		const json_t *its = drain_ask_gtm(wait->ctl, request, wait->gtms);

		if (wait_region_keeps_pct(wait, its) != 0 || wait_read_names(wait, its))
			snprintf(wait->in_dns, sizeof(wait->in_dns), DRAIN_UNCONFIRMED_TEXT,
				 request.at);
	}
}

/* Any member may read a GTM's /status. Without an answer, the last one applies. */
static void wait_poll_gtm(struct drain_wait *wait)
{
	struct ctl *ctl = wait->ctl;
	const char *at = ctl->api.at;
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_add_str(&path,
		    "/status?fields=view,overrides,steering&services=none&steering=distinct");
	path_add(&path, "region", wait->region);
	path_add(&path, "service", wait->target->service);
	if (!wait->target->region)
		ctl->api.at = NULL; /* it names the edge */
	const struct api_request request = { .path = buf_text(&path) ?: "/status",
					     .at = "@gtm",
					     .timeout_ms = PROGRESS_MS,
					     .is_paged = true };
	CLEANUP(json_drop) json_t *status = command_try_get(ctl, request);
	ctl->api.at = at;
	if (status)
		wait_read_gtm(wait, status);
	if (!wait->in_dns[0] && json_object_size(wait->edges) == 0)
		wait_poll_each_gtm(wait, status, request);
	if (wait->in_dns[0])
		wait->expires_at = MONO_NEVER;
	else if (wait->expires_at.ns == MONO_NEVER.ns)
		wait->expires_at = mono_add_ms(mono_read(), wait->ttl_s * MS_PER_S + GOSSIP_MS);
}

/* ---- the edges ---- */

/* Returns NULL without an answer. */
static json_t *wait_ask_edge(const struct drain_wait *wait, const char *name, const char *what)
{
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_printf(&path, "/drain?traffic=%s", what);
	path_add(&path, "service", wait->target->service);
	struct api_request request = { .path = buf_text(&path) ?: "/drain",
				       .at = wait->target->region ? name : wait->target->edge,
				       .timeout_ms = POLL_TIMEOUT_MS };
	return command_try_get(wait->ctl, request);
}

static int64_t wait_quiet_ms(const struct drain_wait *wait)
{
	if (wait->target->precedes_eviction)
		return MIN_QUIET_S * MS_PER_S;
	return MIN(MAX(wait->ttl_s, (int64_t)MIN_QUIET_S), (int64_t)MAX_QUIET_S) * MS_PER_S;
}

static bool edge_is_quiet(const struct drain_wait *wait, const json_t *edge)
{
	return number_at(edge, "quiet_ms") >= wait_quiet_ms(wait);
}

/* `elapsed_ms` is the time since the previous round began. */
static void wait_poll_edges(struct drain_wait *wait, int64_t elapsed_ms)
{
	const char *name;
	json_t *edge;

	wait->n_open = wait->rps = 0;
	wait->n_busy = 0;
	json_object_foreach (wait->edges, name, edge) {
		CLEANUP(json_drop) json_t *now = wait_ask_edge(wait, name, "count");
		long long n = number_at(now, "finished") - number_at(edge, "finished");
		bool has_rate = now && flag_at(edge, "answered") && n >= 0;
		long long rps = has_rate ? (n * MS_PER_S + elapsed_ms - 1) / elapsed_ms : 0;
		long long quiet_ms =
			has_rate && !n && !number_at(now, "open") && !number_at(edge, "open")
				? number_at(edge, "quiet_ms") + elapsed_ms
				: 0;

		json_object_clear(edge);
		json_object_update(edge, now);
		json_object_update_new(edge,
				       json_pack("{s:b, s:I, s:I}", "answered", now != NULL,
						 "requests_per_s", rps, "quiet_ms", quiet_ms));
		if (!wait->target->region && now)
			wait->n_denials = flag_at(now, "draining") ? 0 : wait->n_denials + 1;
		wait->rps += rps;
		wait->n_open += number_at(now, "open");
		wait->n_busy += !edge_is_quiet(wait, edge);
	}
}

static void wait_print_progress(const struct drain_wait *wait, int64_t waited_ms)
{
	struct buf *out = &wait->ctl->out;
	int64_t left_ms = mono_diff_ms(wait->expires_at, mono_read());
	char text[DURATION_TEXT_MAX];
	const char *name;
	json_t *edge;

	buf_printf(out, "%s: %lld requests/s, %lld open", duration_text(waited_ms / MS_PER_S, text),
		   wait->rps, wait->n_open);
	if (wait->in_dns[0])
		text_add_after(out, "; ", wait->in_dns);
	else if (left_ms > 0)
		buf_printf(out, "; cached DNS answers expire in %s",
			   duration_text(left_ms / MS_PER_S + 1, text));
	if (wait->writes[0])
		text_add_after(out, "; ", wait->writes);
	json_object_foreach (wait->edges, name, edge) {
		if (!flag_at(edge, "answered"))
			text_add_after(out, "; no answer from ", name);
	}
	buf_add_byte(out, '\n');
}

/* ---- the time limit ---- */

/* Without the scope requests, no client is named. */
static void wait_report_edges(struct drain_wait *wait)
{
	struct ctl *ctl = wait->ctl;
	const char *name;
	json_t *edge;

	json_object_foreach (wait->edges, name, edge) {
		if (edge_is_quiet(wait, edge))
			continue;
		if (!flag_at(edge, "answered")) {
			command_warn(ctl,
				     "%s does not answer, so its traffic is unknown; if it is gone "
				     "for good, run `meridianctl forget`",
				     name);
			continue;
		}
		command_warn(ctl, "%s: %lld requests/s, %lld open", name,
			     number_at(edge, "requests_per_s"), number_at(edge, "open"));
		CLEANUP(json_drop)
		json_t *now = number_at(edge, "open") ? wait_ask_edge(wait, name, "clients") : NULL;
		json_object_set(edge, "clients", json_object_get(now, "clients"));
		JSON_EACH (row, json_object_get(now, "clients"))
			command_warn(ctl, "  %s from %s to %s, open for %llds",
				     string_at(row, "kind"), string_at(row, "client"),
				     span_at(row, "host").len ? string_at(row, "host")
							      : "a TCP listener",
				     number_at(row, "age_s"));
	}
}

static void wait_report_top(const struct drain_wait *wait, const char *by, json_t *result)
{
	const struct drain_target *target = wait->target;
	char since[32], key[32];
	const struct request_query query = {
		.service = target->service,
		.region = target->region,
		.edge = target->region ? NULL : json_object_iter_key(json_object_iter(wait->edges)),
		.since = since
	};
	CLEANUP(buf_fini) struct buf path;
	struct api_response answer;

	snprintf(since, sizeof(since), "%lldms", (long long)wait_quiet_ms(wait));
	request_query_path(&query, "/top?limit=10", &path);
	path_add(&path, "by", by);
	request_query_try(wait->ctl, (struct api_request){ .path = buf_text(&path) ?: "/top" },
			  &answer);
	snprintf(key, sizeof(key), "top_%ss", by);
	json_object_set(result, key, json_object_get(answer.json, "rows"));
	JSON_EACH (row, json_object_get(answer.json, "rows"))
		command_warn(wait->ctl, "%s %s: %.1f requests/s", by, string_at(row, "key"),
			     json_number_value(json_object_get(row, "requests_per_s")));
	if (answer.r < 0)
		command_warn(wait->ctl, "the clients of recent requests are unknown: %s",
			     answer.error);
	json_decref(answer.json);
}

static int wait_give_up(struct drain_wait *wait, json_t *result)
{
	command_warn(wait->ctl, "the time limit is reached, and %s; the drain stays in force",
		     wait->writes[0]   ? wait->writes
		     : wait->in_dns[0] ? wait->in_dns
		     : mono_before(mono_read(), wait->expires_at)
			     ? "cached DNS answers may still bring clients"
			     : "the traffic has not left");
	wait_report_edges(wait);
	wait_report_top(wait, "client", result);
	wait_report_top(wait, "host", result);
	return COMMAND_FAILED;
}

static bool wait_is_over(const struct drain_wait *wait, mono_t polled_at)
{
	return !wait->n_busy && !mono_before(polled_at, wait->expires_at);
}

static int wait_loop(struct drain_wait *wait, int64_t timeout_ms, json_t *result)
{
	struct ctl *ctl = wait->ctl;
	mono_t began_at = mono_read(), last = began_at, prints_at = mono_add_ms(began_at, POLL_MS);

	for (mono_t now = began_at;; last = now, now = mono_read()) {
		bool prints = !mono_before(now, prints_at);

		wait_poll_edges(wait, MAX(mono_diff_ms(now, last), INT64_C(1)));
		if (wait->has_gtms &&
		    (prints || now.ns == began_at.ns || wait->n_denials || wait_is_over(wait, now)))
			wait_poll_gtm(wait);
		if (wait->n_denials > GOSSIP_MS / POLL_MS) /* a GTM may hear of it late */
			return command_fail(ctl, COMMAND_FAILED,
					    "the drain ended before the traffic had left");
		if (wait->has_primaries &&
		    (prints || now.ns == began_at.ns || wait_is_over(wait, now)))
			wait_poll_writes(wait);
		if (!wait->n_denials && !wait->writes[0] && wait_is_over(wait, now))
			return COMMAND_OK;
		int64_t ttls_ms = wait->target->precedes_eviction ? 2 * wait->ttl_s * MS_PER_S : 0;
		if (mono_diff_ms(mono_read(), began_at) >= timeout_ms + ttls_ms)
			return wait_give_up(wait, result);
		if (prints)
			prints_at = mono_add_ms(now, PROGRESS_MS);
		if (prints && !ctl->as_json)
			wait_print_progress(wait, mono_diff_ms(now, began_at));
		(void)command_flush(ctl);
		(void)poll(NULL, 0, POLL_MS);
	}
}

int drain_wait(struct ctl *ctl, const struct drain_target *target, int64_t timeout_ms,
	       json_t *result)
{
	CLEANUP(json_drop) json_t *root = drained_status(ctl, target);
	struct drain_wait wait = { ctl, target, target->region ?: string_at(root, "region"),
				   .has_gtms = flag_at(json_object_get(root, "view"), "regional") };

	if (!root)
		return command_fail(ctl, COMMAND_UNREACHABLE,
				    "the drain applies, but no member has listed its edges; repeat "
				    "the command");
	JSON_EACH (member, status_members(root))
		wait.has_gtms |= has_role(member, "gtm");
	wait.has_primaries = json_array_size(status_primaries(root)) > 0;
	if (wait.has_gtms) {
		snprintf(wait.in_dns, sizeof(wait.in_dns), UNCONFIRMED);
		wait.expires_at = MONO_NEVER;
	}
	if (target->region)
		wait_list_edges(&wait, root);
	else
		wait.edges = json_pack("{s:{}}", string_at(root, "node"));
	wait.gtms = json_object();
	int status = wait_loop(&wait, timeout_ms, result);
	json_decref(wait.gtms);
	json_object_update_new(
		result, json_pack("{s:b, s:o}", "done", status == COMMAND_OK, "edges", wait.edges));
	if (wait.writes[0])
		json_set_span(result, "primary", span_str(wait.writes));
	if (status == COMMAND_OK && !ctl->as_json)
		buf_add_str(&ctl->out, "the traffic has left\n");
	return status;
}
