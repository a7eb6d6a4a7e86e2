/* SPDX-License-Identifier: Apache-2.0
 *
 * access: `guards[].access[]`: allow and deny rules by IP address, country, header and client
 * certificate. The first matching rule decides, and a request that matches none passes. Costly
 * conditions are tested last. A dry-run rejection continues with the next rule.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/net/conn_info.h"
#include "edge/guard/access_priv.h"
#include "edge/http/edge_metrics.h"
#include "edge/match/wildcard.h"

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

const struct guard_kind access_kind = { .word = "access",
					.admit = access_admit,
					.cancel = access_cancel,
					.free = access_free,
					.tend = access_tend,
					.fits_door = access_fits_door };
