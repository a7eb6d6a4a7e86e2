/* SPDX-License-Identifier: Apache-2.0
 *
 * refresh: a zone file's mtime is the last confirmation by a primary, so it survives a restart.
 */
#include "gtm/xfr/refresh.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/state/format_version.h"
#include "gtm/xfr/xfr_in.h"
#include "gtm/zone/ixfr_apply.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_load.h"

enum {
	MIN_WAIT_S = 2,
	RETRY_S = 60, /* until an SOA provides the value */
	TIMES_BYTES = 20,
	MAX_BUSY = 32, /* concurrent zones per primary; name servers limit this too */
	N_LANES = 64,
	MAX_ERRORS_BYTES = 4096,
	FILE_MODE = 0644,
};

/* The primaries whose addresses share a hash. An unresponsive one does not delay other lanes. */
struct lane {
	size_t n_busy;
	TAILQ_HEAD(, followed) waiting;
};

struct followed {
	TAILQ_ENTRY(followed) link; /* in lane->waiting */
	struct follower *follower;
	const struct transfer_rule *rule;
	const char *file;
	uint32_t n_told; /* already handled */
	size_t next_primary;
	bool is_here; /* the zone has data, and these SOA values: */
	uint32_t serial, refresh_s, retry_s, expire_s;
	int64_t confirmed_s; /* Unix time */
	struct pull *pull;   /* NULL: none in progress */
	bool wants_whole;    /* IXFR failed */
	/* Set while the zone waits for a primary, is transferred or is loaded; else NULL. */
	struct lane *lane;
	struct loop_timer timer;
};

struct follower {
	uint32_t kind;
	struct follower_setup setup;
	struct notify_bell bell;
	struct gtm_plan *plan;  /* a reference: rules and names are borrowed from it */
	struct followed *zones; /* owned */
	size_t n;
	struct lane lanes[N_LANES];
};

#define FOLLOWER_KIND OBJ_KIND('f', 'l', 'l', 'w')

static const char *name_of(const struct followed *zone, char text[ZONE_MAX_NAME * 4])
{
	return zone_name_to_text(zone->rule->zone, text, (size_t)ZONE_MAX_NAME * 4);
}

static int64_t now_s(const struct followed *zone)
{
	return loop_wall_s(zone->follower->setup.loop);
}

static void ask_in(struct followed *zone, uint32_t wait_s)
{
	struct loop *loop = zone->follower->setup.loop;

	loop_timer_set(&zone->timer,
		       mono_add_ms(loop_now(loop), MAX(wait_s, (uint32_t)MIN_WAIT_S) * MS_PER_S));
}

/* ---- concurrency limit ---- */

/* Returns false if the lane is full; the zone is then queued. */
static bool enter(struct followed *zone)
{
	const struct transfer_peer *peer = &zone->rule->peers[zone->next_primary];
	uint64_t hash = hash_fixed(addr_ip(&peer->address), 0);

	zone->lane = &zone->follower->lanes[hash % N_LANES];
	if (zone->lane->n_busy == MAX_BUSY) {
		TAILQ_INSERT_TAIL(&zone->lane->waiting, zone, link);
		return false;
	}
	zone->lane->n_busy++;
	return true;
}

static void leave(struct followed *zone)
{
	struct lane *lane = TAKE(zone->lane);
	struct followed *next = TAILQ_FIRST(&lane->waiting);

	lane->n_busy--;
	if (!next)
		return;
	TAILQ_REMOVE(&lane->waiting, next, link);
	next->lane = NULL;
	loop_timer_set(&next->timer, loop_now(next->follower->setup.loop));
}

/* ---- SOA timers ---- */

static void read_times(struct followed *zone, const struct zone *loaded)
{
	zone->is_here = !zone_is_absent(loaded);
	if (!zone->is_here)
		return;
	const struct rr_image *soa = zone_node_set(zone_first(loaded), DNS_TYPE_SOA);
	const uint8_t *times = soa->bytes + soa->len - TIMES_BYTES;
	zone->serial = wire_get_u32(times);
	zone->refresh_s = wire_get_u32(times + 4);
	zone->retry_s = wire_get_u32(times + 8);
	zone->expire_s = wire_get_u32(times + 12);
}

/* A NOTIFY during the transfer may announce a change that it missed. */
static void confirm(struct followed *zone)
{
	zone->confirmed_s = now_s(zone);
	ask_in(zone, *zone->rule->n_told == zone->n_told ? zone->refresh_s : MIN_WAIT_S);
}

static void expire(struct followed *zone)
{
	char name[ZONE_MAX_NAME * 4];
	struct zone *absent;

	if (!zone->is_here || now_s(zone) - zone->confirmed_s <= zone->expire_s ||
	    zone_new_absent(zone->rule->zone, &absent) < 0)
		return;
	LOG_ERROR("zone.expired", kv_str("zone", name_of(zone, name)),
		  kv_str("then", "queries get SERVFAIL until a primary answers"));
	zone->is_here = false;
	zone->follower->setup.on_zone(zone->follower->plan, zone->rule->zone_index, absent,
				      zone->follower->setup.arg);
}

/* ---- loading a transferred zone ---- */

/* A zone may be large, so a thread pool job writes it to its file and loads it. */
struct arrival {
	struct errand errand;  /* the submitter sets mail.fn, and gets the job back */
	void *arg;             /* the submitter's */
	struct gtm_plan *plan; /* a reference: the next two are borrowed from it */
	const struct transfer_rule *rule;
	const struct gtm_zone_conf *conf;
	const _Atomic bool *ending; /* the process is stopping: cancels the job */
	enum pull_outcome outcome;  /* what `text` is */
	struct buf text;
	/* The result: */
	int r;             /* negative: the file is unchanged, and `errors` may say why */
	struct zone *zone; /* owned; with r == 0 */
	struct buf errors;
};

/* Replaces the IXFR changes in `text` with the patched contents of the zone file. */
static int change_file(const char *path, struct buf *text, struct buf *errors)
{
	struct buf ours, next;

	buf_init(&ours, text->max_bytes);
	buf_init(&next, text->max_bytes);
	int r = small_file_read(path, &ours);
	if (r == 0)
		r = zone_patch(buf_span(&ours), buf_span(text), &next);
	if (r == ZONE_PATCH_OTHER) {
		buf_add_str(errors, "the IXFR changes do not apply to the local copy of the zone");
		r = err_new(-EINVAL);
	}
	if (r == 0) {
		const struct buf changes = *text;
		*text = next;
		next = changes;
	}
	buf_fini(&ours);
	buf_fini(&next);
	return err_pass(r);
}

/* A restart serves the zone file, so the new version replaces it only after it has loaded. */
static int keep(struct arrival *arrival)
{
	const char *file = arrival->conf->file;
	char path[SMALL_FILE_PATH_MAX];
	const struct zone_source source = { .path = path,
					    .origin = arrival->conf->name,
					    .stop = arrival->ending };
	int r = format_check(&format_plain, file);

	if (r < 0)
		return err_pass(r);
	if (snprintf(path, sizeof(path), "%s.pulled", file) >= (int)sizeof(path))
		return err_new(-ENAMETOOLONG);
	if (arrival->outcome == PULL_CHANGES)
		r = change_file(file, &arrival->text, &arrival->errors);
	if (r == 0)
		r = small_file_write_soon(path, buf_span(&arrival->text), FILE_MODE);
	buf_fini(&arrival->text);
	if (r == 0)
		r = zone_load(&source, &arrival->errors, &arrival->zone);
	if (r == 0 && rename(path, file) < 0) {
		r = err_new(-errno);
		zone_free(TAKE(arrival->zone));
	}
	return err_pass(r);
}

static void run(struct errand *errand)
{
	struct arrival *arrival = CONTAINER_OF(errand, struct arrival, errand);

	arrival->r = keep(arrival);
}

/* Moves the text out of `result`. Errors: -ENOMEM. */
static int arrival_new(struct gtm_plan *plan, const struct transfer_rule *rule,
		       const struct pull_result *result, struct arrival **ret_arrival)
{
	struct arrival *arrival = calloc(1, sizeof(*arrival));

	if (!arrival)
		return err_new(-ENOMEM);
	arrival->errand.run = run;
	arrival->plan = gtm_plan_ref(plan);
	arrival->rule = rule;
	arrival->conf = &plan->gtm->dns.zones[rule->zone_index];
	arrival->outcome = result->outcome;
	arrival->text = *result->text;
	buf_init(result->text, 0);
	buf_init(&arrival->errors, MAX_ERRORS_BYTES);
	*ret_arrival = arrival;
	return 0;
}

static void arrival_free(struct arrival *arrival)
{
	zone_free(arrival->zone);
	gtm_plan_unref(arrival->plan);
	buf_fini(&arrival->text);
	buf_fini(&arrival->errors);
	free(arrival);
}

/* ---- transfers ---- */

/* A reload may have happened meanwhile, and read either version of the file. Returns NULL if the
 * zone no longer has primaries, or uses another file. */
static struct followed *find_followed(const struct follower *follower,
				      const struct arrival *arrival)
{
	const struct transfer_rules *rules = &follower->plan->transfers.in;
	const struct transfer_rule *rule = transfer_rule_find(rules, arrival->rule->zone);
	struct followed *zone = rule ? &follower->zones[rule - rules->rules] : NULL;

	return zone && strcmp(zone->file, arrival->conf->file) == 0 ? zone : NULL;
}

static void ask_for_whole(struct followed *zone, struct span why)
{
	char name[ZONE_MAX_NAME * 4];

	LOG_WARN("zone.difference", kv_str("zone", name_of(zone, name)), kv_span("reason", why),
		 kv_str("then", "a full transfer follows"));
	zone->wants_whole = true;
	ask_in(zone, MIN_WAIT_S);
}

static void ask_next_primary(struct followed *zone)
{
	zone->next_primary = (zone->next_primary + 1) % zone->rule->n_peers;
	expire(zone);
	/* Tries all primaries in a row, then waits for the retry interval. */
	ask_in(zone, zone->next_primary ? MIN_WAIT_S : zone->is_here ? zone->retry_s : RETRY_S);
}

static void refuse_zone(struct followed *zone, int r, struct span why)
{
	char name[ZONE_MAX_NAME * 4];

	LOG_ERROR("zone.pull", kv_str("zone", name_of(zone, name)), kv_str("file", zone->file),
		  kv_err(r), kv_span("reason", why),
		  kv_str("then", "the previous version stays in use"));
	ask_next_primary(zone);
}

static void take_zone(struct followed *zone, struct arrival *arrival)
{
	const struct follower *follower = zone->follower;
	struct zone *loaded = TAKE(arrival->zone);
	char name[ZONE_MAX_NAME * 4];

	LOG_INFO("zone.pulled", kv_str("zone", name_of(zone, name)),
		 kv_uint("serial", zone_serial(loaded)),
		 kv_bool("whole", arrival->outcome == PULL_NEW));
	zone->wants_whole = false;
	read_times(zone, loaded);
	confirm(zone);
	follower->setup.on_zone(follower->plan, zone->rule->zone_index, loaded,
				follower->setup.arg);
}

static void on_arrived(struct mail *mail, bool dropped)
{
	struct arrival *arrival = CONTAINER_OF(mail, struct arrival, errand.mail);
	struct followed *zone = dropped ? NULL : find_followed(arrival->arg, arrival);
	struct span why = buf_span(&arrival->errors);

	if (zone) {
		if (arrival->plan == zone->follower->plan)
			leave(zone);
		if (arrival->r == 0)
			take_zone(zone, arrival);
		else if (arrival->outcome == PULL_CHANGES)
			ask_for_whole(zone, why.len ? why : span_str(err_text(arrival->r)));
		else
			refuse_zone(zone, arrival->r, why);
	}
	arrival_free(arrival);
}

static void send_arrival(struct followed *zone, const struct pull_result *result)
{
	struct follower *follower = zone->follower;
	struct arrival *arrival = NULL;
	int r = arrival_new(follower->plan, zone->rule, result, &arrival);

	if (r == 0) {
		arrival->errand.mail.fn = on_arrived;
		arrival->arg = follower;
		arrival->ending = follower->setup.ending;
		r = errands_send(follower->setup.toil, &arrival->errand);
		if (r < 0)
			arrival_free(arrival);
	}
	if (r < 0) {
		leave(zone);
		refuse_zone(zone, r, SPAN_NONE);
	}
}

static void on_pull_end(const struct pull_result *result, void *arg)
{
	struct followed *zone = arg;
	const struct transfer_peer *peer = &zone->rule->peers[zone->next_primary];
	char name[ZONE_MAX_NAME * 4], address[ADDR_TEXT_MAX];

	zone->pull = NULL;
	switch (result->outcome) {
	case PULL_NEW:
	case PULL_CHANGES:
		send_arrival(zone, result);
		return;
	case PULL_SAME:
		leave(zone);
		(void)utimensat(AT_FDCWD, zone->file, NULL, 0);
		confirm(zone);
		return;
	case PULL_FAILED:
		leave(zone);
		if (!result->by_difference)
			break;
		ask_for_whole(zone, span_str(result->why));
		return;
	}
	LOG_WARN("zone.primary", kv_str("zone", name_of(zone, name)),
		 kv_str("primary", addr_text(&peer->address, address)),
		 kv_str("reason", result->why));
	ask_next_primary(zone);
}

static void ask_primary(void *arg)
{
	struct followed *zone = arg;
	const struct transfer_peer *peer = &zone->rule->peers[zone->next_primary];
	const struct pull_conf conf = {
		.loop = zone->follower->setup.loop,
		.zone = zone->rule->zone,
		.primary = peer->address,
		.key = peer->key,
		.has_zone = zone->is_here,
		.serial = zone->serial,
		.whole = zone->wants_whole,
	};

	if (zone->lane || !enter(zone))
		return;
	zone->n_told = *zone->rule->n_told;
	int r = pull_begin(&conf, on_pull_end, zone, &zone->pull);
	if (r < 0) {
		const struct pull_result failed = { .outcome = PULL_FAILED, .why = err_text(r) };
		on_pull_end(&failed, zone);
	}
}

static void on_bell(struct mail *mail, bool dropped)
{
	struct follower *follower = CONTAINER_OF(mail, struct follower, bell.mail);

	if (dropped)
		return;
	atomic_store(&follower->bell.rung, false);
	for (size_t i = 0; i < follower->n; i++) {
		struct followed *zone = &follower->zones[i];
		if (*zone->rule->n_told != zone->n_told)
			ask_primary(zone);
	}
}

/* ---- reload ---- */

static void forget(struct follower *follower)
{
	for (size_t i = 0; i < follower->n; i++) {
		loop_timer_stop(&follower->zones[i].timer);
		pull_cancel(follower->zones[i].pull);
	}
	free(follower->zones);
	gtm_plan_unref(follower->plan);
	follower->zones = NULL;
	follower->plan = NULL;
	follower->n = 0;
	for (size_t i = 0; i < N_LANES; i++) {
		follower->lanes[i].n_busy = 0;
		TAILQ_INIT(&follower->lanes[i].waiting);
	}
}

static void begin(struct follower *follower, struct followed *zone,
		  const struct transfer_rule *rule)
{
	const struct gtm_plan *plan = follower->plan;
	struct stat file;

	*zone = (struct followed){ .follower = follower,
				   .rule = rule,
				   .file = plan->gtm->dns.zones[rule->zone_index].file };
	loop_timer_init(&zone->timer, follower->setup.loop, ask_primary, zone);
	read_times(zone, zone_set_at(plan->zones, rule->zone_index));
	if (stat(zone->file, &file) == 0)
		zone->confirmed_s = file.st_mtime;
	expire(zone);
	loop_timer_set(&zone->timer, loop_now(follower->setup.loop));
}

int follower_watch(struct follower *follower, struct gtm_plan *plan)
{
	const struct transfer_rules *rules = &plan->transfers.in;
	struct followed *zones = calloc(rules->n + 1, sizeof(*zones));

	if (!zones)
		return err_new(-ENOMEM);
	forget(follower);
	follower->plan = gtm_plan_ref(plan);
	follower->zones = zones;
	follower->n = rules->n;
	for (size_t i = 0; i < rules->n; i++)
		begin(follower, &zones[i], &rules->rules[i]);
	return 0;
}

struct notify_bell *follower_bell(struct follower *follower)
{
	return &follower->bell;
}

int follower_new(const struct follower_setup *setup, struct follower **ret_follower)
{
	struct follower *follower = OBJ_NEW(struct follower, FOLLOWER_KIND);

	if (!follower)
		return err_new(-ENOMEM);
	follower->setup = *setup;
	follower->bell.mailbox = setup->mailbox;
	follower->bell.mail.fn = on_bell;
	*ret_follower = follower;
	return 0;
}

void follower_free(struct follower *follower)
{
	if (!follower)
		return;
	forget(follower);
	OBJ_FREE(follower);
}
