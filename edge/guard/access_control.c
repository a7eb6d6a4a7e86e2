/* SPDX-License-Identifier: Apache-2.0
 *
 * access_control: `guards[].access[]`: allow and deny rules by IP address, country, method, header,
 * variable and client certificate. The first matching rule decides, and a request that matches none
 * passes. Costly conditions are tested last. A dry-run rejection continues with the next rule.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "core/geo/ip_country_map.h"
#include "core/net/conn_info.h"
#include "edge/guard/ip_list_parse.h"
#include "edge/guard/rule.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/url_readings.h"
#include "edge/match/wildcard.h"

enum { MAX_FILE_BYTES = 256 << 20 };
enum { FINGERPRINT_BYTES = 64 }; /* in hex */

struct access_entry {
	const struct access_conf *conf; /* borrowed */
	const struct guard_label *label;
	struct prefix_set *clients; /* owned; NULL: none configured */
	struct cred_source **lists; /* owned; conf->n_lists references */
	country_code *countries;    /* owned */
	struct match_conf match_conf;
	struct match *match; /* owned; method, headers and variables; NULL: none */
	char (*fingerprints)[FINGERPRINT_BYTES + 1]; /* owned */
	_Atomic uint32_t n_held;                     /* requests in the tarpit */
};

struct access {
	struct guard_rule rule;
	const struct country_map *countries; /* borrowed; NULL: no rule uses countries */
	size_t n;
	struct access_entry entries[];
};

/* Client properties that are looked up once, when a rule first needs them. */
struct access_lookup {
	const struct access *access;
	struct guard_request *req;
	bool has_country, peer_read;
	country_code country;
	bool has_certificate;
	struct tls_peer peer;
};

/* ---- matching ---- */

/* The result if memory ran out or a regular expression hit its step limit. A client can cause
 * either, so a rejecting rule then matches and an allowing rule does not. */
static bool matches_on_error(const struct access_entry *entry)
{
	return access_refuses(entry->conf);
}

static bool access_list_has(struct cred_source *list, const struct guard_request *req)
{
	if (!req->preview || req->worker)
		return client_list_has(cred_source_data(list), req->info->client);
	struct cred_data *data = cred_source_hold(list);
	bool has = client_list_has(data, req->info->client);
	snapshot_unref(&data->snapshot);
	return has;
}

static bool access_client_matches(const struct access_entry *entry, const struct guard_request *req)
{
	if (!entry->clients && !entry->conf->n_lists)
		return true;
	if (entry->clients && prefix_set_has(entry->clients, req->info->client))
		return true;
	for (size_t i = 0; i < entry->conf->n_lists; i++) {
		if (access_list_has(entry->lists[i], req))
			return true;
	}
	return false;
}

static bool access_country_matches(const struct access_entry *entry, struct access_lookup *lookup)
{
	if (!entry->conf->n_countries)
		return true;
	if (!lookup->has_country) {
		lookup->country =
			country_map_find(lookup->access->countries, lookup->req->info->client);
		lookup->has_country = true;
	}
	for (size_t i = 0; i < entry->conf->n_countries; i++) {
		if (entry->countries[i] == lookup->country)
			return true;
	}
	return false;
}

static void access_describe_request(const void *info, struct request_info *ret_info)
{
	*ret_info = *(const struct request_info *)info;
}

static bool access_head_matches(const struct access_entry *entry, const struct guard_request *req,
				const struct http_head *head)
{
	struct match_request request = { .head = head,
					 .client = req->info->client,
					 .scratch = req->scratch,
					 .arena = req->arena,
					 .describe = access_describe_request,
					 .subject = req->info,
					 .hook = req->preview };

	struct span *groups =
		arena_take(req->arena, match_groups(entry->match, NULL) * sizeof(*groups));
	if (!groups)
		return matches_on_error(entry);
	if (match_evaluate(entry->match, &request, groups))
		return true;
	if (request.n_limits == 0)
		return false;
	if (!req->preview)
		metric_add(req->worker->metrics, EDGE_METRIC_REGEX_LIMITS, request.n_limits);
	return matches_on_error(entry);
}

/* Variables may test the URL. A rule that refuses then applies if any reading of the URL matches,
 * and one that allows only if all do. */
static bool access_request_matches(const struct access_entry *entry,
				   const struct guard_request *req)
{
	const struct http_head *head = req->info->request;
	const bool decisive = matches_on_error(entry);
	struct url_readings readings;

	if (!entry->match)
		return true;
	if (access_head_matches(entry, req, head) == decisive)
		return decisive;
	if (!entry->conf->n_variables || !url_is_ambiguous(head, true))
		return !decisive;
	int r = url_readings_begin(&readings, head, ~0U, req->arena);
	while (r == URL_READING && access_head_matches(entry, req, &readings.head) != decisive)
		r = url_readings_next(&readings);
	return r == URL_READINGS_END ? !decisive : decisive;
}

static bool dn_matches(struct span name, const char *const *patterns, size_t n)
{
	struct span star;

	for (size_t i = 0; i < n; i++) {
		if (wildcard_match(name, span_str(patterns[i]), &star))
			return true;
	}
	return n == 0;
}

static bool access_cert_matches(const struct access_entry *entry, struct access_lookup *lookup)
{
	const struct access_certificate_conf *conf = &entry->conf->certificate;
	bool found = conf->n_fingerprints == 0;

	if (!conf->set)
		return true;
	if (!lookup->peer_read) {
		lookup->has_certificate = conn_info_peer_cert(lookup->req->info->conn,
							      lookup->req->arena, &lookup->peer);
		lookup->peer_read = true;
	}
	if (!lookup->has_certificate || conf->missing)
		return lookup->has_certificate != conf->missing;
	if (!lookup->peer.subject.at || !lookup->peer.issuer.at || !lookup->peer.fingerprint.at)
		return matches_on_error(entry);
	for (size_t i = 0; i < conf->n_fingerprints; i++)
		found |= span_ieq(lookup->peer.fingerprint, span_str(entry->fingerprints[i]));
	return found && dn_matches(lookup->peer.subject, conf->subjects, conf->n_subjects) &&
	       dn_matches(lookup->peer.issuer, conf->issuers, conf->n_issuers);
}

/* ---- the tarpit ---- */

struct tarpit {
	struct loop_timer timer;
	struct guard_request *req;
	struct access_entry *entry;
};

static void tarpit_end(struct tarpit *tarpit)
{
	loop_timer_stop(&tarpit->timer);
	atomic_fetch_sub_explicit(&tarpit->entry->n_held, 1, memory_order_relaxed);
}

static void on_tarpit_timer(void *arg)
{
	struct tarpit *tarpit = arg;

	tarpit_end(tarpit);
	guard_resume(tarpit->req, GUARD_REFUSED);
}

/* Returns false if the tarpit is full or there is no memory. */
static bool tarpit_start(struct access_entry *entry, struct guard_request *req)
{
	struct tarpit *tarpit = req->worker ? ARENA_NEW(req->arena, struct tarpit) : NULL;

	if (!tarpit)
		return false;
	if (atomic_fetch_add_explicit(&entry->n_held, 1, memory_order_relaxed) >=
	    entry->conf->tarpit_max_clients) {
		atomic_fetch_sub_explicit(&entry->n_held, 1, memory_order_relaxed);
		return false;
	}
	tarpit->req = req;
	tarpit->entry = entry;
	loop_timer_init(&tarpit->timer, req->worker->loop, on_tarpit_timer, tarpit);
	loop_timer_set(&tarpit->timer,
		       mono_add_ms(loop_now(req->worker->loop), entry->conf->hold_ms));
	req->waiting = tarpit;
	return true;
}

static void access_cancel(struct guard_rule *rule, struct guard_request *req)
{
	(void)rule;
	tarpit_end(req->waiting);
}

/* ---- the rule ---- */

static enum guard_outcome access_refuse(struct access_entry *entry, struct guard_request *req)
{
	if (req->preview)
		return entry->conf->dry_run ? GUARD_PASSED : GUARD_REFUSED;
	enum guard_outcome outcome = guard_refuse(req, entry->label, REASON_GUARD_DENIED);

	if (outcome != GUARD_REFUSED)
		return outcome;
	req->refusal.silent = entry->conf->action == ACCESS_DROP;
	return entry->conf->action == ACCESS_TARPIT && tarpit_start(entry, req) ? GUARD_WAITS
										: outcome;
}

static enum guard_outcome access_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);
	struct access_lookup lookup = { .access = access, .req = req };

	for (size_t i = 0; i < access->n; i++) {
		struct access_entry *entry = &access->entries[i];
		if (entry->conf->is_closed && !access_refuses(entry->conf))
			continue;
		if (!access_client_matches(entry, req) || !access_country_matches(entry, &lookup) ||
		    !access_request_matches(entry, req) || !access_cert_matches(entry, &lookup))
			continue;
		if (entry->conf->action == ACCESS_ALLOW)
			return GUARD_PASSED;
		if (entry->conf->action == ACCESS_EXEMPT)
			return GUARD_EXEMPT;
		enum guard_outcome outcome = access_refuse(entry, req);
		if (outcome != GUARD_PASSED)
			return outcome;
	}
	return GUARD_PASSED;
}

static bool access_update(struct guard_rule *rule, struct cred_updater *updater)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);
	bool is_pending = false;

	for (size_t i = 0; i < access->n; i++) {
		for (size_t j = 0; j < access->entries[i].conf->n_lists; j++)
			is_pending |= cred_source_update(access->entries[i].lists[j], updater);
	}
	return is_pending;
}

static bool access_runs_on_connect(const struct guard_rule *rule)
{
	const struct access *access = (const struct access *)rule;

	for (size_t i = 0; i < access->n; i++) {
		if (access->entries[i].match || access->entries[i].conf->certificate.set)
			return false;
	}
	return true;
}

static void access_free(struct guard_rule *rule)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);

	for (size_t i = 0; i < access->n; i++) {
		struct access_entry *entry = &access->entries[i];
		prefix_set_free(entry->clients);
		for (size_t j = 0; entry->lists && j < entry->conf->n_lists; j++)
			cred_source_unref(entry->lists[j]);
		free(entry->lists);
		free(entry->countries);
		match_free(entry->match);
		free(entry->fingerprints);
	}
	free(access);
}

static const struct guard_kind access_kind = { .name = "access",
					       .admit = access_admit,
					       .cancel = access_cancel,
					       .free = access_free,
					       .update = access_update,
					       .runs_on_connect = access_runs_on_connect };

/* ---- configuration ---- */

static const struct access_entry *access_previous_entry(const struct guard_builder *builder,
							const char *name)
{
	struct guard_rule *rule = guard_previous_rule(builder, &access_kind, 0);
	const struct access *before = rule ? CONTAINER_OF(rule, struct access, rule) : NULL;

	for (size_t i = 0; before && i < before->n; i++) {
		if (strcmp(before->entries[i].conf->name, name) == 0)
			return &before->entries[i];
	}
	return NULL;
}

static struct cred_source *access_previous_list(const struct access_entry *before, const char *path)
{
	for (size_t i = 0; before && i < before->conf->n_lists; i++) {
		if (strcmp(before->conf->lists[i], path) == 0)
			return before->lists[i];
	}
	return NULL;
}

static int access_load_lists(struct guard_builder *builder, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;
	const struct access_entry *before = access_previous_entry(builder, conf->name);
	int r = 0;

	entry->lists = calloc(conf->n_lists + 1, sizeof(struct cred_source *));
	if (!entry->lists)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < conf->n_lists; i++) {
		const struct cred_setup setup = { .read = client_list_read,
						  .file = conf->lists[i],
						  .max_bytes = MAX_FILE_BYTES };
		builder->place = &conf->lists[i];
		r = cred_source_new(&setup, access_previous_list(before, conf->lists[i]),
				    &entry->lists[i], builder->error);
		if (r == 0)
			cred_source_warn(entry->lists[i], builder->place, builder->warnings);
	}
	return err_pass(r);
}

static int access_parse_countries(struct guard_builder *builder, struct access *access,
				  struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	if (!conf->n_countries)
		return 0;
	access->countries = builder->countries;
	entry->countries = calloc(conf->n_countries, sizeof(*entry->countries));
	if (!entry->countries)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_countries; i++) {
		bool unknown = strcmp(conf->countries[i], "ZZ") == 0;
		entry->countries[i] =
			unknown ? COUNTRY_UNKNOWN : country_code_of(conf->countries[i]);
	}
	return 0;
}

static int access_compile_match(struct guard_builder *builder, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	entry->match_conf = (struct match_conf){ .methods = conf->methods,
						 .n_methods = conf->n_methods,
						 .headers = conf->headers,
						 .n_headers = conf->n_headers,
						 .variables = conf->variables,
						 .n_variables = conf->n_variables };
	if (match_conf_is_empty(&entry->match_conf))
		return 0;
	return err_pass(
		match_new(&entry->match_conf, &entry->match, &builder->place, builder->error));
}

/* Strips the colons. The fingerprints have already been validated. */
static int access_parse_fingerprints(struct access_entry *entry)
{
	const struct access_certificate_conf *conf = &entry->conf->certificate;

	entry->fingerprints = calloc(conf->n_fingerprints + 1, sizeof(*entry->fingerprints));
	if (!entry->fingerprints)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_fingerprints; i++) {
		size_t n = 0;
		for (const char *at = conf->fingerprints[i]; *at && n < FINGERPRINT_BYTES; at++) {
			if (*at != ':')
				entry->fingerprints[i][n++] = *at;
		}
	}
	return 0;
}

static int access_entry_init(struct guard_builder *builder, struct access *access,
			     struct access_entry *entry)
{
	entry->label = guard_label_new(builder, entry->conf->name, entry->conf->dry_run);
	if (!entry->label)
		return err_new(-ENOMEM);
	int r = 0;
	if (entry->conf->n_clients)
		r = prefix_set_new(entry->conf->clients, entry->conf->n_clients, &entry->clients);
	if (r == 0)
		r = access_load_lists(builder, entry);
	if (r == 0)
		r = access_parse_countries(builder, access, entry);
	if (r == 0)
		r = access_compile_match(builder, entry);
	return r < 0 ? err_pass(r) : err_pass(access_parse_fingerprints(entry));
}

int access_rules_make(struct guard_builder *builder)
{
	static const struct access_conf others = { .name = "(others)", .action = ACCESS_DENY };
	const struct guard_conf *conf = builder->conf;
	size_t n = conf->n_access + conf->denies_others;
	struct access *access;
	int r = 0;

	if (n == 0)
		return 0;
	access = calloc(1, sizeof(*access) + n * sizeof(access->entries[0]));
	if (!access)
		return err_new(-ENOMEM);
	access->rule = (struct guard_rule){ .kind = &access_kind, .stage = GUARD_STAGE_ACCESS };
	access->n = n;
	for (size_t i = 0; r == 0 && i < n; i++) {
		access->entries[i].conf = i < conf->n_access ? &conf->access[i] : &others;
		r = access_entry_init(builder, access, &access->entries[i]);
	}
	if (r < 0) {
		access_free(&access->rule);
		return err_pass(r);
	}
	builder->place = NULL;
	return err_pass(guard_add(builder, &access->rule));
}
