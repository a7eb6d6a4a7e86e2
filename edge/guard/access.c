/* SPDX-License-Identifier: Apache-2.0
 *
 * access: `guards[].access[]`: allow and deny rules by IP address, country, header and client
 * certificate. The first matching rule decides, and a request that matches none passes. Costly
 * conditions are tested last. A dry-run rejection continues with the next rule.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "core/geo/country_map.h"
#include "core/net/conn_info.h"
#include "edge/guard/client_list.h"
#include "edge/guard/rule.h"
#include "edge/http/edge_metrics.h"
#include "edge/match/wildcard.h"

enum { MAX_FILE_BYTES = 256 << 20 };
enum { FINGERPRINT_BYTES = 64 }; /* in hex */

struct access_entry {
	const struct access_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct prefix_set *clients; /* owned; NULL: none configured */
	struct kept **lists;        /* owned; conf->n_lists references */
	country_code *countries;    /* owned */
	struct match_conf match_conf;
	struct match *match; /* owned; matches the headers; NULL: none configured */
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
struct asked {
	const struct access *access;
	struct guard_visit *visit;
	bool located, shown;
	country_code country;
	bool has_certificate;
	struct tls_peer peer;
};

/* ---- matching ---- */

/* The result if memory ran out or a regular expression hit its step limit. A client can cause
 * either, so a rejecting rule then matches and an allowing rule does not. */
static bool fits_in_doubt(const struct access_entry *entry)
{
	return entry->conf->action != ACCESS_ALLOW && entry->conf->action != ACCESS_EXEMPT;
}

static bool client_fits(const struct access_entry *entry, const struct addr *client)
{
	if (!entry->clients && !entry->conf->n_lists)
		return true;
	if (entry->clients && prefix_set_has(entry->clients, client))
		return true;
	for (size_t i = 0; i < entry->conf->n_lists; i++) {
		if (client_list_has(kept_look(entry->lists[i]), client))
			return true;
	}
	return false;
}

static bool country_fits(const struct access_entry *entry, struct asked *asked)
{
	if (!entry->conf->n_countries)
		return true;
	if (!asked->located) {
		asked->country =
			country_map_find(asked->access->countries, asked->visit->facts->client);
		asked->located = true;
	}
	for (size_t i = 0; i < entry->conf->n_countries; i++) {
		if (entry->countries[i] == asked->country)
			return true;
	}
	return false;
}

static bool headers_fit(const struct access_entry *entry, const struct guard_visit *visit)
{
	struct match_request request = { .head = visit->facts->request,
					 .client = visit->facts->client,
					 .scratch = visit->scratch,
					 .arena = visit->arena };

	if (!entry->match)
		return true;
	struct span *groups =
		arena_take(visit->arena, match_groups(entry->match, NULL) * sizeof(*groups));
	if (!groups)
		return fits_in_doubt(entry);
	if (match_holds(entry->match, &request, groups))
		return true;
	if (request.n_limits == 0)
		return false;
	metric_add(visit->site->metrics, EDGE_METRIC_REGEX_LIMITS, request.n_limits);
	return fits_in_doubt(entry);
}

static bool name_fits(struct span name, const char *const *patterns, size_t n)
{
	struct span star;

	for (size_t i = 0; i < n; i++) {
		if (wildcard_fits(name, span_str(patterns[i]), &star))
			return true;
	}
	return n == 0;
}

static bool certificate_fits(const struct access_entry *entry, struct asked *asked)
{
	const struct access_certificate_conf *conf = &entry->conf->certificate;
	bool found = conf->n_fingerprints == 0;

	if (!conf->set)
		return true;
	if (!asked->shown) {
		asked->has_certificate =
			conn_peer(asked->visit->facts->conn, asked->visit->arena, &asked->peer);
		asked->shown = true;
	}
	if (!asked->has_certificate || conf->missing)
		return asked->has_certificate != conf->missing;
	if (!asked->peer.subject.at || !asked->peer.issuer.at || !asked->peer.fingerprint.at)
		return fits_in_doubt(entry);
	for (size_t i = 0; i < conf->n_fingerprints; i++)
		found |= span_ieq(asked->peer.fingerprint, span_str(entry->fingerprints[i]));
	return found && name_fits(asked->peer.subject, conf->subjects, conf->n_subjects) &&
	       name_fits(asked->peer.issuer, conf->issuers, conf->n_issuers);
}

/* ---- the tarpit --------------------------------------------------------------------------------
 */

struct held {
	struct loop_timer timer;
	struct guard_visit *visit;
	struct access_entry *entry;
};

static void held_end(struct held *held)
{
	loop_timer_stop(&held->timer);
	atomic_fetch_sub_explicit(&held->entry->n_held, 1, memory_order_relaxed);
}

static void on_held_long(void *arg)
{
	struct held *held = arg;

	held_end(held);
	guard_resume(held->visit, GUARD_REFUSED);
}

/* Returns false if the tarpit is full or there is no memory. */
static bool hold(struct access_entry *entry, struct guard_visit *visit)
{
	struct held *held = visit->site ? ARENA_NEW(visit->arena, struct held) : NULL;

	if (!held)
		return false;
	if (atomic_fetch_add_explicit(&entry->n_held, 1, memory_order_relaxed) >=
	    entry->conf->max_held) {
		atomic_fetch_sub_explicit(&entry->n_held, 1, memory_order_relaxed);
		return false;
	}
	held->visit = visit;
	held->entry = entry;
	loop_timer_init(&held->timer, visit->site->loop, on_held_long, held);
	loop_timer_set(&held->timer,
		       mono_add_ms(loop_now(visit->site->loop), entry->conf->hold_ms));
	visit->waiting = held;
	return true;
}

static void access_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	(void)rule;
	held_end(visit->waiting);
}

/* ---- the rule ----------------------------------------------------------------------------------
 */

static enum guard_outcome refuse(struct access_entry *entry, struct guard_visit *visit)
{
	enum guard_outcome outcome = guard_refuse(visit, entry->mark, REASON_GUARD_DENIED);

	if (outcome != GUARD_REFUSED)
		return outcome;
	visit->refusal.silent = entry->conf->action == ACCESS_DROP;
	return entry->conf->action == ACCESS_TARPIT && hold(entry, visit) ? GUARD_WAITS : outcome;
}

static enum guard_outcome access_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);
	struct asked asked = { .access = access, .visit = visit };

	for (size_t i = 0; i < access->n; i++) {
		struct access_entry *entry = &access->entries[i];
		if (!client_fits(entry, visit->facts->client) || !country_fits(entry, &asked) ||
		    !headers_fit(entry, visit) || !certificate_fits(entry, &asked))
			continue;
		if (entry->conf->action == ACCESS_ALLOW)
			return GUARD_PASSED;
		if (entry->conf->action == ACCESS_EXEMPT)
			return GUARD_EXEMPT;
		enum guard_outcome outcome = refuse(entry, visit);
		if (outcome != GUARD_PASSED)
			return outcome;
	}
	return GUARD_PASSED;
}

static bool access_tend(struct guard_rule *rule, struct kept_care *care)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);
	bool soon = false;

	for (size_t i = 0; i < access->n; i++) {
		for (size_t j = 0; j < access->entries[i].conf->n_lists; j++)
			soon |= kept_tend(access->entries[i].lists[j], care);
	}
	return soon;
}

static bool access_fits_door(const struct guard_rule *rule)
{
	const struct access *access = (const struct access *)rule;

	for (size_t i = 0; i < access->n; i++) {
		const struct access_conf *conf = access->entries[i].conf;
		if (conf->n_headers || conf->certificate.set)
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
			kept_unref(entry->lists[j]);
		free(entry->lists);
		free(entry->countries);
		match_free(entry->match);
		free(entry->fingerprints);
	}
	free(access);
}

static const struct guard_kind access_kind = { .word = "access",
					       .admit = access_admit,
					       .cancel = access_cancel,
					       .free = access_free,
					       .tend = access_tend,
					       .fits_door = access_fits_door };

/* ---- configuration ---- */

static const struct access_entry *entry_before(const struct guard_make *make, const char *name)
{
	struct guard_rule *rule = guard_before(make, &access_kind, 0);
	const struct access *before = rule ? CONTAINER_OF(rule, struct access, rule) : NULL;

	for (size_t i = 0; before && i < before->n; i++) {
		if (strcmp(before->entries[i].conf->name, name) == 0)
			return &before->entries[i];
	}
	return NULL;
}

static int lists_make(struct guard_make *make, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;
	const struct access_entry *before = entry_before(make, conf->name);
	int r = 0;

	entry->lists = calloc(conf->n_lists + 1, sizeof(struct kept *));
	if (!entry->lists)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < conf->n_lists; i++) {
		const struct kept_setup setup = { .read = client_list_read,
						  .file = conf->lists[i],
						  .max_bytes = MAX_FILE_BYTES };
		make->place = &conf->lists[i];
		r = kept_new(&setup, before && i < before->conf->n_lists ? before->lists[i] : NULL,
			     &entry->lists[i], make->text);
	}
	return err_pass(r);
}

static int countries_make(struct guard_make *make, struct access *access,
			  struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	if (!conf->n_countries)
		return 0;
	access->countries = make->countries;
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

static int headers_make(struct guard_make *make, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	if (!conf->n_headers)
		return 0;
	entry->match_conf =
		(struct match_conf){ .headers = conf->headers, .n_headers = conf->n_headers };
	return err_pass(match_new(&entry->match_conf, &entry->match, &make->place, make->text));
}

/* Strips the colons. The fingerprints have already been validated. */
static int fingerprints_make(struct access_entry *entry)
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

static int entry_make(struct guard_make *make, struct access *access, struct access_entry *entry)
{
	entry->mark = guard_mark(make, entry->conf->name, entry->conf->dry_run);
	if (!entry->mark)
		return err_new(-ENOMEM);
	int r = 0;
	if (entry->conf->n_clients)
		r = prefix_set_new(entry->conf->clients, entry->conf->n_clients, &entry->clients);
	if (r == 0)
		r = lists_make(make, entry);
	if (r == 0)
		r = countries_make(make, access, entry);
	if (r == 0)
		r = headers_make(make, entry);
	return r < 0 ? err_pass(r) : err_pass(fingerprints_make(entry));
}

int access_rules_make(struct guard_make *make)
{
	size_t n = make->conf->n_access;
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
		access->entries[i].conf = &make->conf->access[i];
		r = entry_make(make, access, &access->entries[i]);
	}
	if (r < 0) {
		access_free(&access->rule);
		return err_pass(r);
	}
	make->place = NULL;
	return err_pass(guard_add(make, &access->rule));
}
