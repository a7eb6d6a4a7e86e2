/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/transfers.h"

#include <stdlib.h>

#include "core/base/arena.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"

enum { MAX_SECRET_TEXT = 1024, MAX_HISTORY_BYTES = 16 << 20 /* per zone */ };

/* In wire form, into conf's memory; empty if the name is invalid. */
static int copy_wire_name(struct conf *conf, const char *text, struct span *ret_name)
{
	uint8_t *name = conf_alloc(conf, ZONE_MAX_NAME);

	if (!name)
		return err_new(-ENOMEM);
	*ret_name = span_of(name, text ? zone_name_from_text(text, name) : 0);
	return 0;
}

/* openssl wraps base64 at 64 characters. */
static void drop_blanks(struct buf *text)
{
	size_t len = 0;

	for (size_t i = 0; i < text->len; i++) {
		if (text->at[i] > ' ')
			text->at[len++] = text->at[i];
	}
	text->len = len;
}

static int read_tsig_secret(struct conf *conf, const char *const *path, struct span *ret_secret)
{
	uint8_t *secret = conf_alloc(conf, MAX_SECRET_TEXT);
	struct buf text;
	size_t len = 0;

	if (!secret)
		return err_new(-ENOMEM);
	buf_init(&text, MAX_SECRET_TEXT);
	int r = small_file_check_private(*path);
	if (r == 0)
		r = small_file_read(*path, &text);
	drop_blanks(&text);
	if (r == -EPERM)
		conf_error(conf, path, "%s: " SMALL_FILE_NOT_PRIVATE, *path);
	else if (r < 0 && r != -ENOMEM)
		conf_error(conf, path, "%s cannot be read: %s", *path, err_text(r));
	else if (r == 0 && (!crypto_from_base64(buf_span(&text), secret, &len) || !len))
		conf_error(conf, path, "%s: expected a secret in base64", *path);
	crypto_wipe(text.at, text.cap);
	buf_fini(&text);
	*ret_secret = span_of(secret, len);
	return r == -ENOMEM ? err_pass(r) : 0;
}

static int read_tsig_keys(struct conf *conf, const struct gtm_dns_conf *dns,
			  struct tsig_keys *ret_keys)
{
	struct tsig_key *keys = conf_alloc(conf, (dns->n_keys + 1) * sizeof(*keys));

	if (!keys)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < dns->n_keys; i++) {
		const struct gtm_key_conf *key = &dns->keys[i];
		int r = copy_wire_name(conf, key->name, &keys[i].name);
		if (r == 0 && key->name && !keys[i].name.len)
			conf_error(conf, &key->name, "expected a domain name, found \"%s\"",
				   key->name);
		if (r == 0 && key->secret)
			r = read_tsig_secret(conf, &key->secret, &keys[i].secret);
		if (r < 0)
			return err_pass(r);
		keys[i].algorithm = &tsig_algorithms[key->algorithm];
	}
	*ret_keys = (struct tsig_keys){ keys, dns->n_keys };
	return 0;
}

static const struct tsig_key *find_tsig_key(struct conf *conf, const struct gtm_dns_conf *dns,
					    const struct tsig_keys *keys, const char *const *name)
{
	for (size_t i = 0; *name && i < dns->n_keys; i++) {
		if (dns->keys[i].name && strcasecmp(dns->keys[i].name, *name) == 0)
			return &keys->keys[i];
	}
	if (*name)
		conf_error(conf, name, "no key \"%s\" in dns.keys", *name);
	return NULL;
}

struct peer_list { /* secondaries or primaries of a zone */
	const struct gtm_peer_conf *list;
	size_t n;
};

static int make_xfr_rule(struct conf *conf, const struct gtm_dns_conf *dns, size_t zone,
			 const struct tsig_keys *keys, const struct peer_list *list,
			 struct xfr_rule *ret_rule)
{
	size_t n = list->n;
	struct xfr_peer *peers = conf_alloc(conf, n * sizeof(*peers));

	*ret_rule = (struct xfr_rule){
		.zone_index = zone,
		.peers = peers,
		.n_peers = n,
		.history = conf_alloc(conf, sizeof(*ret_rule->history)),
		.n_notifies = conf_alloc(conf, sizeof(*ret_rule->n_notifies)),
	};
	if (!peers || !ret_rule->history || !ret_rule->n_notifies)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		peers[i].address = list->list[i].address;
		peers[i].key = find_tsig_key(conf, dns, keys, &list->list[i].key);
	}
	return err_pass(copy_wire_name(conf, dns->zones[zone].name, &ret_rule->zone));
}

int gtm_transfers_read(struct conf *conf, const struct gtm_dns_conf *dns,
		       struct gtm_transfers *ret_transfers)
{
	struct xfr_rule *out = conf_alloc(conf, (dns->n_zones + 1) * sizeof(*out));
	struct xfr_rule *in = conf_alloc(conf, (dns->n_zones + 1) * sizeof(*in));
	struct tsig_keys *keys = &ret_transfers->keys;
	size_t n_out = 0, n_in = 0;

	if (!out || !in)
		return err_new(-ENOMEM);
	int r = read_tsig_keys(conf, dns, keys);
	for (size_t i = 0; r == 0 && i < dns->n_zones; i++) {
		const struct gtm_zone_conf *zone = &dns->zones[i];
		if (zone->n_secondaries)
			r = make_xfr_rule(
				conf, dns, i, keys,
				&(struct peer_list){ zone->secondaries, zone->n_secondaries },
				&out[n_out++]);
		if (r == 0 && zone->n_primaries)
			r = make_xfr_rule(conf, dns, i, keys,
					  &(struct peer_list){ zone->primaries, zone->n_primaries },
					  &in[n_in++]);
	}
	if (r < 0)
		return err_pass(r);
	qsort(out, n_out, sizeof(*out), xfr_rule_compare);
	qsort(in, n_in, sizeof(*in), xfr_rule_compare);
	ret_transfers->out = (struct xfr_rules){ out, n_out };
	ret_transfers->in = (struct xfr_rules){ in, n_in };
	return 0;
}

static void drop_oldest_diff(struct xfr_history *history)
{
	zone_diff_unref(history->diffs[0]);
	history->n--;
	memmove(history->diffs, history->diffs + 1, history->n * sizeof(struct zone_diff *));
}

static void drop_all_diffs(struct xfr_history *history)
{
	while (history->n)
		drop_oldest_diff(history);
}

void gtm_transfers_fini(struct gtm_transfers *transfers)
{
	const struct xfr_rules *rules = &transfers->out;

	for (size_t i = 0; i < rules->n; i++) {
		if (rules->rules[i].history)
			drop_all_diffs(rules->rules[i].history);
	}
}

static size_t history_bytes(const struct xfr_history *history)
{
	size_t bytes = 0;

	for (size_t i = 0; i < history->n; i++)
		bytes += history->diffs[i]->removed.len + history->diffs[i]->added.len;
	return bytes;
}

static void record_diff(struct xfr_history *history, const struct zone *before,
			const struct zone *now)
{
	uint32_t from = zone_serial(before);
	struct zone_diff *diff;

	if (history->n && history->diffs[history->n - 1]->to != from)
		drop_all_diffs(history); /* the zone has changed since, without a reload */
	int r = zone_serial_is_newer(zone_serial(now), from)
			? zone_diff_new(before, now, MAX_HISTORY_BYTES, &diff)
			: -EINVAL;

	if (r < 0) { /* a gap makes the older diffs useless */
		drop_all_diffs(history);
		return;
	}
	if (history->n == XFR_MAX_DIFFS)
		drop_oldest_diff(history);
	history->diffs[history->n++] = diff;
	while (history_bytes(history) > MAX_HISTORY_BYTES)
		drop_oldest_diff(history);
}

static const struct zone *find_zone_by_apex(const struct zone_set *zones, struct span name)
{
	const struct zone *zone = zone_set_find(zones, name);

	return zone && span_eq(zone_name(zone), name) ? zone : NULL;
}

/* True if the old history still applies. If a zone changes but its serial does not, secondaries
 * with that serial may have either version, and no diff is right for all of them. */
static bool history_continues(struct xfr_history *now, const struct xfr_history *before,
			      const struct zone *old_zone, const struct zone *new_zone)
{
	if (zone_serial(old_zone) != zone_serial(new_zone))
		return !before->is_ambiguous;
	now->is_ambiguous = before->is_ambiguous || !zone_is_same(old_zone, new_zone);
	return !now->is_ambiguous;
}

void gtm_transfers_record_diffs(const struct xfr_zones *now, const struct xfr_zones *before)
{
	for (size_t i = 0; i < now->rules->n; i++) {
		const struct xfr_rule *rule = &now->rules->rules[i];
		const struct xfr_rule *old = xfr_rule_find(before->rules, rule->zone);
		const struct zone *old_zone = find_zone_by_apex(before->zones, rule->zone);
		const struct zone *new_zone = find_zone_by_apex(now->zones, rule->zone);
		if (!old || !old_zone || !new_zone || zone_is_absent(old_zone) ||
		    zone_is_absent(new_zone))
			continue;
		old_zone = zone_static(old_zone);
		new_zone = zone_static(new_zone);
		if (!history_continues(rule->history, old->history, old_zone, new_zone))
			continue;
		for (size_t k = 0; k < old->history->n; k++)
			rule->history->diffs[k] = zone_diff_ref(old->history->diffs[k]);
		rule->history->n = old->history->n;
		if (zone_serial(old_zone) != zone_serial(new_zone))
			record_diff(rule->history, old_zone, new_zone);
	}
}

/* ---- the zone as secondaries get it ---- */

struct view_errors {
	const char *zone;
	struct buf *errors;
};

static void on_secondary_view_error(struct zone_pos place, const char *why, void *arg)
{
	const struct view_errors *sink = arg;

	(void)place; /* the zone file itself was valid */
	buf_printf(sink->errors, "zone %s, in the version for secondaries: %s\n", sink->zone, why);
}

/* Appends the records of one name after the first `n`, and returns the new count. */
static size_t add_fallback_records(const struct gtm_steer_conf *steer,
				   const struct gtm_fallback_conf *fallback,
				   uint8_t wire[ZONE_MAX_NAME], struct zone_record *records,
				   size_t n)
{
	struct span name = span_of(wire, zone_name_from_text(steer->name, wire));

	for (size_t i = 0; i < fallback->n_addresses; i++) {
		struct span ip = addr_ip(&fallback->addresses[i]);
		records[n++] = (struct zone_record){
			.name = name,
			.type = ip.len == 4 ? DNS_TYPE_A : DNS_TYPE_AAAA,
			.ttl_s = (uint32_t)(steer->ttl_ms / MS_PER_S),
			.rdata = ip,
		};
	}
	return n;
}

static int collect_fallbacks(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
			     struct arena *arena, struct zone_static_source *source)
{
	size_t n_all = 0;

	for (size_t i = 0; i < gtm->n_fallback; i++)
		n_all += gtm->fallback[i].n_addresses;
	struct zone_record *records = arena_take(arena, (n_all + 1) * sizeof(*records));
	if (!records)
		return err_new(-ENOMEM);
	source->records = records;
	for (size_t i = 0; i < conf->n_steer; i++) {
		const struct gtm_fallback_conf *fallback =
			gtm_fallback_of(gtm, conf->steer[i].name);
		uint8_t *wire = fallback ? arena_take_bytes(arena, ZONE_MAX_NAME) : NULL;
		if (fallback && !wire)
			return err_new(-ENOMEM);
		if (fallback)
			source->n_records = add_fallback_records(&conf->steer[i], fallback, wire,
								 records, source->n_records);
	}
	return 0;
}

int gtm_transfers_make_static(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
			      const struct gtm_signing *signing, struct buf *errors,
			      struct zone *zone)
{
	struct zone_signer signer = signing ? signing->signer : (struct zone_signer){ 0 };
	struct view_errors sink = { conf->name, errors };
	struct zone_static_source source = { .sign = signing ? zone_sign : NULL,
					     .signer = &signer,
					     .on_error = on_secondary_view_error,
					     .arg = &sink };
	struct arena arena;

	if (!conf->n_steer || !conf->n_secondaries)
		return 0;
	signer.old = zone; /* most signatures can be reused */
	arena_init(&arena, SIZE_MAX);
	int r = collect_fallbacks(gtm, conf, &arena, &source);
	if (r == 0)
		r = zone_build_static(zone, &source);
	arena_fini(&arena);
	return r == -EINVAL ? 0 : err_pass(r);
}
