/* SPDX-License-Identifier: Apache-2.0
 *
 * drift_findings: each comparison is a vote among peers: the members of one role and drift group.
 * Members with equal values form a side. Every side but the largest is one finding.
 */
#include "cluster/records/drift_findings.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/records/config_record.h"
#include "cluster/rollout/rollout_record.h"
#include "core/base/error.h"

const char *const drift_kind_names[] = { "section", "zone", "dnssec", "revision" };

enum { MAX_TEXT_BYTES = 2048 };

struct drift_peer {
	const struct view_member *member;
	struct config_record config;
	struct rollout_record rollout;
	bool is_managed;
	struct zone_bucket bucket; /* the one being compared; config.buckets has the rest */
	bool has_bucket;
	struct zone_summary zone; /* the one being compared */
	bool has_zone;
};

struct drift_vote {
	const struct drift_peer *peer;
	uint64_t value;
};

struct drift_side {
	const struct drift_vote *votes;
	size_t n;
};

struct drift_poll {
	const struct view *view;
	struct drift_report *report;
	struct drift_vote *votes; /* room for every member */
	size_t n_votes;
};

/* What a vote is about. */
enum drift_aspect {
	ASPECT_SETTINGS,
	ASPECT_MISSING,
	ASPECT_CONTENT,
	ASPECT_STEERING,
	ASPECT_SERIAL,
	ASPECT_KEYS,
	ASPECT_UNLISTED,
	ASPECT_BEHIND,
	ASPECT_CATCHING_UP,
	ASPECT_CANNOT_LOAD,
	ASPECT_RESTART,
};

/* clang-format off */
static const struct drift_wording {
	enum drift_kind kind;
	const char *how; /* in JSON */
	const char *noun, *verb, *link;
} wordings[] = {
	[ASPECT_SETTINGS]    = { DRIFT_SECTION,  "settings",      "section ",  " has other settings on ",      " than on " },
	[ASPECT_MISSING]     = { DRIFT_ZONE,     "missing",       "zone ",     " is missing on ",              " but is served by " },
	[ASPECT_CONTENT]     = { DRIFT_ZONE,     "content",       "zone ",     " has other content on ",       " than on " },
	[ASPECT_STEERING]    = { DRIFT_ZONE,     "steering",      "zone ",     " has other `steer` or `acme` entries on ", " than on " },
	[ASPECT_SERIAL]      = { DRIFT_ZONE,     "serial",        "zone ",     " has another serial on ",      " than on " },
	[ASPECT_KEYS]        = { DRIFT_DNSSEC,   "keys",          "zone ",     " has other DNSSEC keys on ",   " than on " },
	[ASPECT_UNLISTED]    = { DRIFT_ZONE,     "unlisted",      "",          "more zones than can be listed differ between ", " and " },
	[ASPECT_BEHIND]      = { DRIFT_REVISION, "behind",        "",          "an outdated revision runs on ", ", and the current one on " },
	[ASPECT_CATCHING_UP] = { DRIFT_REVISION, "catching_up",   "",          "the current revision is still being fetched by ", "" },
	[ASPECT_CANNOT_LOAD] = { DRIFT_REVISION, "cannot_load",   "",          "the current revision cannot be loaded on ", "" },
	[ASPECT_RESTART]     = { DRIFT_REVISION, "needs_restart", "",          "the running revision needs a restart or a binary upgrade on ", ": run meridianctl restart" },
};
/* clang-format on */

/* ---- findings ---- */

static void describe_side_value(struct buf *text, enum drift_aspect aspect,
				const struct drift_peer *peer)
{
	if (aspect == ASPECT_CONTENT || aspect == ASPECT_SERIAL)
		buf_printf(text, " (serial %" PRIu32 ")", peer->zone.serial);
	if (aspect == ASPECT_BEHIND)
		buf_printf(text, " (revision %" PRIu32 ")", peer->rollout.running_number);
	if (aspect != ASPECT_KEYS)
		return;
	buf_add_str(text, peer->zone.keys ? " (key tags" : " (unsigned");
	for (size_t i = 0; i < peer->zone.n_tags; i++)
		buf_printf(text, " %u", peer->zone.tags[i]);
	buf_add_byte(text, ')');
}

/* Appends the side's names to `text`, and returns them as a list. */
static json_t *describe_side(struct buf *text, enum drift_aspect aspect, struct drift_side side)
{
	json_t *names = json_array();

	for (size_t i = 0; i < MIN(side.n, (size_t)DRIFT_MAX_NAMES); i++) {
		const char *name = side.votes[i].peer->member->name;

		json_array_append_new(names, json_string(name));
		buf_printf(text, "%s%s", i ? ", " : "", name);
	}
	if (side.n > DRIFT_MAX_NAMES)
		buf_printf(text, " and %zu more", side.n - DRIFT_MAX_NAMES);
	if (side.n)
		describe_side_value(text, aspect, side.votes->peer);
	return names;
}

static void mark_side(struct drift_poll *poll, enum drift_aspect aspect, struct drift_side side)
{
	for (size_t i = 0; i < side.n; i++)
		poll->report->kinds[side.votes[i].peer->member - poll->view->members] |=
			(uint8_t)(1u << wordings[aspect].kind);
}

struct drift_finding {
	enum drift_aspect aspect;
	struct span subject;
	struct drift_side members, others;
	const char *majority; /* "members", "others" or "none"; NULL: no vote was taken */
};

static void add_drift_finding(struct drift_poll *poll, const struct drift_finding *finding)
{
	const struct drift_wording *wording = &wordings[finding->aspect];
	struct span majority = span_str(finding->majority);
	bool blames_others = span_eq(majority, SPAN_LIT("members"));
	bool is_tie = span_eq(majority, SPAN_LIT("none"));
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_TEXT_BYTES);
	if (!blames_others)
		mark_side(poll, finding->aspect, finding->members);
	if (blames_others || is_tie)
		mark_side(poll, finding->aspect, finding->others);
	if (poll->report->n_findings++ >= DRIFT_MAX_FINDINGS)
		return;
	buf_printf(&text, "Drift: %s", wording->noun);
	buf_add(&text, finding->subject);
	buf_add_str(&text, wording->verb);
	json_t *members = describe_side(&text, finding->aspect, finding->members);
	buf_add_str(&text, blames_others ? ", the majority," : "");
	buf_add_str(&text, wording->link);
	json_t *others = describe_side(&text, finding->aspect, finding->others);
	if (majority.len && !blames_others)
		buf_add_str(&text, is_tie ? "; there is no majority" : ", the majority");
	json_t *json =
		json_pack("{s:s, s:s, s:o, s:I, s:o, s:I, s:s*}", "kind",
			  drift_kind_names[wording->kind], "how", wording->how, "members", members,
			  "n_members", (json_int_t)finding->members.n, "others", others, "n_others",
			  (json_int_t)finding->others.n, "majority", finding->majority);
	if (finding->subject.len)
		json_set_span(json, "subject", finding->subject);
	json_set_span(json, "text", buf_span(&text));
	json_array_append_new(poll->report->findings, json);
}

/* ---- votes ---- */

static void cast_drift_vote(struct drift_poll *poll, const struct drift_peer *peer, uint64_t value)
{
	poll->votes[poll->n_votes++] = (struct drift_vote){ peer, value };
}

static int compare_drift_votes(const void *left, const void *right)
{
	const struct drift_vote *a = left, *b = right;

	if (a->value != b->value)
		return a->value < b->value ? -1 : 1;
	return strcmp(a->peer->member->name, b->peer->member->name);
}

/* Sorts the votes by value, and empties the poll. They are valid until the next vote. */
static struct drift_side close_drift_poll(struct drift_poll *poll)
{
	struct drift_side all = { poll->votes, poll->n_votes };

	qsort(poll->votes, poll->n_votes, sizeof(*poll->votes), compare_drift_votes);
	poll->n_votes = 0;
	return all;
}

static bool take_drift_side(struct drift_side *rest, struct drift_side *ret_side)
{
	size_t n = 0;

	while (n < rest->n && rest->votes[n].value == rest->votes->value)
		n++;
	*ret_side = (struct drift_side){ rest->votes, n };
	*rest = (struct drift_side){ rest->votes + n, rest->n - n };
	return n > 0;
}

/* Returns true if the votes differ. */
static bool count_drift_votes(struct drift_poll *poll, enum drift_aspect aspect,
			      struct span subject)
{
	struct drift_side all = close_drift_poll(poll), rest, side, largest = { all.votes, 0 };
	bool is_tie = false;

	for (rest = all; take_drift_side(&rest, &side);) {
		if (side.n < largest.n)
			continue;
		is_tie = side.n == largest.n;
		if (!is_tie ||
		    strcmp(side.votes->peer->member->name, largest.votes->peer->member->name) < 0)
			largest = side;
	}
	for (rest = all; take_drift_side(&rest, &side);) {
		struct drift_finding finding = { aspect, subject, side, largest,
						 is_tie ? "none" : "others" };

		if (side.votes == largest.votes)
			continue;
		if (aspect == ASPECT_MISSING && side.votes->value) /* `members` lack the zone */
			finding = (struct drift_finding){ aspect, subject, largest, side,
							  is_tie ? "none" : "members" };
		add_drift_finding(poll, &finding);
	}
	return largest.n < all.n;
}

/* ---- sections ---- */

/* `peers` are sorted by region. Overlays make managed members differ on purpose. */
static void compare_sections(struct drift_poll *poll, const struct drift_peer *peers, size_t n)
{
	const struct config_section *sections = config_sections(peers->config.role);

	for (size_t k = 0; sections[k].name; k++) {
		for (size_t i = 0; i < n; i++) {
			if (!peers[i].is_managed && peers[i].config.sections[k])
				cast_drift_vote(poll, &peers[i], peers[i].config.sections[k]);
			if (i + 1 == n ||
			    (sections[k].is_regional &&
			     strcmp(peers[i].member->region, peers[i + 1].member->region) != 0))
				count_drift_votes(poll, ASPECT_SETTINGS,
						  span_str(sections[k].name));
		}
	}
}

/* ---- zones ---- */

static bool find_zone_summary(const struct drift_peer *peer, struct span name,
			      struct zone_summary *ret_zone)
{
	struct span rest = peer->has_bucket ? peer->bucket.zones : SPAN_NONE;

	while (zone_summary_next(&rest, ret_zone)) {
		if (span_eq(ret_zone->name, name))
			return true;
	}
	return false;
}

static bool is_bucket_unlisted(const struct drift_peer *peer)
{
	return peer->has_bucket && peer->bucket.zones.len == 0;
}

/* False if the peer does not vote. */
static bool zone_vote_value(const struct drift_peer *peer, enum drift_aspect aspect,
			    uint64_t *ret_value)
{
	const struct zone_summary *zone = &peer->zone;
	bool serves = peer->has_zone && !(zone->flags & SUMMARY_ABSENT);

	if (is_bucket_unlisted(peer) || (peer->has_zone && (zone->flags & SUMMARY_IGNORED)) ||
	    (peer->is_managed && aspect != ASPECT_KEYS))
		return false;
	*ret_value = aspect == ASPECT_MISSING    ? serves
		     : aspect == ASPECT_CONTENT  ? zone->content
		     : aspect == ASPECT_STEERING ? zone->steering
		     : aspect == ASPECT_SERIAL   ? zone->serial
						 : zone->keys;
	if (aspect == ASPECT_SERIAL) /* a primary that signs sets serials by the clock */
		return serves && !(zone->flags & SUMMARY_TRANSFERRED);
	return serves || aspect == ASPECT_MISSING;
}

static void compare_zone(struct drift_poll *poll, struct drift_peer *peers, size_t n,
			 struct span name)
{
	bool has_other_content = false;
	uint64_t value;

	for (size_t i = 0; i < n; i++)
		peers[i].has_zone = find_zone_summary(&peers[i], name, &peers[i].zone);
	for (enum drift_aspect aspect = ASPECT_MISSING; aspect <= ASPECT_KEYS; aspect++) {
		if (aspect == ASPECT_SERIAL && has_other_content)
			continue;
		for (size_t i = 0; i < n; i++) {
			if (zone_vote_value(&peers[i], aspect, &value))
				cast_drift_vote(poll, &peers[i], value);
		}
		has_other_content |=
			count_drift_votes(poll, aspect, name) && aspect == ASPECT_CONTENT;
	}
}

/* Compares each zone of the current bucket once. */
static void compare_listed_zones(struct drift_poll *poll, struct drift_peer *peers, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct span rest = peers[i].has_bucket ? peers[i].bucket.zones : SPAN_NONE;
		struct zone_summary zone, earlier;

		while (zone_summary_next(&rest, &zone)) {
			size_t first = 0;

			while (first < i && !find_zone_summary(&peers[first], zone.name, &earlier))
				first++;
			if (first == i)
				compare_zone(poll, peers, n, zone.name);
		}
	}
}

/* A GTM lists a bucket soon after it sees a difference, so only a truncated list is a finding. */
static bool compare_unlisted_zones(struct drift_poll *poll, const struct drift_peer *peers,
				   size_t n)
{
	bool is_truncated = false;

	for (size_t i = 0; i < n; i++)
		is_truncated |=
			is_bucket_unlisted(&peers[i]) && (peers[i].config.flags & CONFIG_TRUNCATED);
	for (size_t i = 0; is_truncated && i < n; i++) {
		if (!peers[i].is_managed)
			cast_drift_vote(poll, &peers[i],
					peers[i].has_bucket ? peers[i].bucket.hash : 0);
	}
	return count_drift_votes(poll, ASPECT_UNLISTED, SPAN_NONE);
}

static void compare_zones(struct drift_poll *poll, struct drift_peer *peers, size_t n)
{
	bool differs[ZONE_BUCKETS], has_unlisted = false;

	zone_buckets_compare(poll->view, peers->config.group, differs);
	for (size_t index = 0; index < ZONE_BUCKETS; index++) {
		for (struct drift_peer *peer = peers; peer < peers + n; peer++) {
			struct span rest = peer->config.buckets;

			peer->has_bucket = zone_bucket_next(&rest, &peer->bucket) &&
					   peer->bucket.index == index;
			if (peer->has_bucket)
				peer->config.buckets = rest;
		}
		if (!differs[index])
			continue;
		compare_listed_zones(poll, peers, n);
		has_unlisted = has_unlisted || compare_unlisted_zones(poll, peers, n);
	}
}

/* ---- revisions ---- */

/* Whether the member has accepted `head` in its rollout, and is about to load it. */
static bool is_about_to_load(const struct rollout_record *record, uint64_t head)
{
	return record->running != head && record->attempt == head &&
	       (record->result == RESULT_UNCHANGED || record->result == RESULT_CHECKED);
}

/* Members that take part in a rollout, or that have a finding of their own, do not vote. The
 * highest number is current, whatever the majority runs. */
static void compare_revisions(struct drift_poll *poll, const struct drift_peer *peers, size_t n)
{
	struct drift_side rest, side, newest = { 0 };
	struct rollout_record head = { 0 };

	for (const struct drift_peer *peer = peers; peer < peers + n; peer++) {
		if (!peer->rollout.is_on_trial &&
		    peer->rollout.running_number > head.running_number)
			head = peer->rollout;
	}
	for (const struct drift_peer *peer = peers; peer < peers + n; peer++) {
		const struct rollout_record *record = &peer->rollout;

		if (peer->is_managed && !record->is_on_trial && !record->is_catching_up &&
		    !record->cannot_load_head && !is_about_to_load(record, head.running))
			cast_drift_vote(poll, peer,
					(uint64_t)record->running_number << 32 |
						(uint32_t)record->running);
	}
	struct drift_side all = close_drift_poll(poll);
	for (rest = all; take_drift_side(&rest, &side);) {
		if (newest.n == 0 || side.votes->value >> 32 > newest.votes->value >> 32 ||
		    side.n > newest.n)
			newest = side;
	}
	for (rest = all; take_drift_side(&rest, &side);) {
		if (side.votes != newest.votes)
			add_drift_finding(poll, &(struct drift_finding){ .aspect = ASPECT_BEHIND,
									 .members = side,
									 .others = newest });
	}
}

static void report_rollout_flags(struct drift_poll *poll, const struct drift_peer *peers, size_t n)
{
	for (enum drift_aspect aspect = ASPECT_CATCHING_UP; aspect <= ASPECT_RESTART; aspect++) {
		for (const struct drift_peer *peer = peers; peer < peers + n; peer++) {
			if (aspect == ASPECT_CATCHING_UP   ? peer->rollout.is_catching_up
			    : aspect == ASPECT_CANNOT_LOAD ? peer->rollout.cannot_load_head
							   : peer->rollout.needs_restart)
				cast_drift_vote(poll, peer, 0);
		}
		struct drift_finding finding = { .aspect = aspect,
						 .members = close_drift_poll(poll) };
		if (finding.members.n)
			add_drift_finding(poll, &finding);
	}
}

/* ---- the report ---- */

static uint64_t drift_peer_group(const struct drift_peer *peer)
{
	return (uint64_t)peer->config.role << 32 | peer->config.group;
}

static int compare_drift_peers(const void *left, const void *right)
{
	const struct drift_peer *a = left, *b = right;

	if (drift_peer_group(a) != drift_peer_group(b))
		return drift_peer_group(a) < drift_peer_group(b) ? -1 : 1;
	return strcmp(a->member->region, b->member->region);
}

int drift_compare(const struct view *view, struct drift_report *ret_report)
{
	CLEANUP(free_drop) struct drift_peer *peers = calloc(view->n_members + 1, sizeof(*peers));
	CLEANUP(free_drop) struct drift_vote *votes = calloc(view->n_members + 1, sizeof(*votes));
	struct drift_poll poll = { .view = view, .report = ret_report, .votes = votes };
	size_t n = 0;

	*ret_report = (struct drift_report){ .findings = json_array(),
					     .kinds = calloc(view->n_members + 1, 1) };
	if (!peers || !votes || !ret_report->findings || !ret_report->kinds)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < view->n_members; i++) {
		struct drift_peer peer = { .member = &view->members[i] };

		peer.is_managed = rollout_record_read(peer.member, &peer.rollout);
		if (!config_record_read(peer.member, &peer.config))
			peer.config = (struct config_record){ 0 };
		if (member_is_known_live(peer.member))
			peers[n++] = peer;
	}
	qsort(peers, n, sizeof(*peers), compare_drift_peers);
	compare_revisions(&poll, peers, n);
	report_rollout_flags(&poll, peers, n);
	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && drift_peer_group(&peers[end]) == drift_peer_group(&peers[first]))
			end++;
		compare_sections(&poll, peers + first, end - first);
		if (peers[first].config.role == ROLE_GTM)
			compare_zones(&poll, peers + first, end - first);
	}
	return 0;
}

void drift_report_fini(struct drift_report *report)
{
	json_decref(report->findings);
	free(report->kinds);
}

static json_t *zone_summary_json(const struct zone_summary *zone)
{
	json_t *tags = json_array();

	for (size_t i = 0; i < zone->n_tags; i++)
		json_array_append_new(tags, json_integer(zone->tags[i]));
	return json_pack("{s:s%, s:I, s:o, s:b, s:o}", "name", (const char *)zone->name.at,
			 zone->name.len, "serial", (json_int_t)zone->serial, "digest",
			 json_sprintf("%08" PRIx32, zone->content ^ zone->steering), "signed",
			 zone->keys != 0, "key_tags", tags);
}

static json_t *listed_zones_json(struct span buckets)
{
	json_t *zones = json_array();
	struct zone_bucket bucket;
	struct zone_summary zone;

	while (zone_bucket_next(&buckets, &bucket)) {
		while (zone_summary_next(&bucket.zones, &zone)) {
			if (!(zone.flags & (SUMMARY_IGNORED | SUMMARY_ABSENT)))
				json_array_append_new(zones, zone_summary_json(&zone));
		}
	}
	return zones;
}

void drift_describe_member(const struct view_member *member, unsigned kinds, json_t *json)
{
	struct rollout_record rollout;
	struct config_record config;

	if (rollout_record_read(member, &rollout))
		json_object_set_new(json, "revision", json_integer(rollout.running_number));
	if (config_record_read(member, &config)) {
		json_object_set_new(json, "config_hash",
				    json_sprintf("%08" PRIx32, config.public_hash));
		if (config.role == ROLE_GTM)
			json_object_set_new(json, "zones", listed_zones_json(config.buckets));
	}
	if (!kinds)
		return;
	json_t *names = json_array();
	for (size_t kind = 0; kind < N_DRIFT_KINDS; kind++) {
		if (kinds & 1u << kind)
			json_array_append_new(names, json_string(drift_kind_names[kind]));
	}
	json_object_set_new(json, "drift", names);
}
