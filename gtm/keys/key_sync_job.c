/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_job: reads, merges and rolls stored key sets, on the thread that also reloads and signs.
 */
#include "core/log/log.h"
#include "gtm/dnssec/key_roles.h"
#include "gtm/keys/key_sync_priv.h"

enum { IDLE_RETRY_MS = 900, RESIGNER_START_MS = 5 };

/* The limit rises with the clock, so a later set can outrank every accepted one. */
#define MAX_GENERATION_LEAD_S (INT64_C(100) * 365 * 86400)

struct key_work {
	struct key_task task; /* with a reference to `pulled` */
	struct gtm_zone_conf conf;
	struct key_report before;
	bool is_from_files, has_other_signer;
	struct buf errors;
	int r;
	int64_t stored;
};

struct key_job {
	struct job job;
	struct key_sync *sync;
	struct gtm_config *config; /* a reference */
	size_t n;
	struct key_work work[];
};

/* ---- pool thread ---- */

/* A GTM that started alone may have confirmed first keys of its own, in a later generation. They
 * must not replace the keys that the parent's DS record may point to. */
static void demote_first_keys(struct key_set *set, const struct key_set *other, int64_t now_s)
{
	if (set->generation > other->generation && dnskeys_have_secret(&set->keys, DNSKEY_SEP) &&
	    !key_set_has_offered_ds(set, now_s) && key_set_has_offered_ds(other, now_s))
		set->generation = -1; /* it loses the merge */
}

/* The keys of `policy: files` have no generations. Other GTMs keep a copy of the latest ones, and
 * use it only if they have none. */
static int merge_pulled_set(struct key_work *work, struct span name, struct key_set *set)
{
	CLEANUP(key_set_fini) struct key_set pulled = { 0 };
	int r = key_set_from_json(work->task.pulled, name, &work->errors, &pulled);
	int64_t now_s = time(NULL);

	if (r < 0)
		return err_pass(r);
	if (pulled.generation > now_s + MAX_GENERATION_LEAD_S) {
		buf_add_str(&work->errors, "another GTM's keys are dated over 100 years ahead; "
					   "evict or replace that GTM");
		return err_new(-ERANGE);
	}
	if (work->is_from_files && key_set_digest(set) && !key_set_is_tentative(set)) {
		if (work->conf.dnssec.set || set->generation > pulled.generation)
			return 0;
		key_set_fini(set);
	}
	demote_first_keys(set, &pulled, now_s);
	demote_first_keys(&pulled, set, now_s);
	r = key_set_merge(set, &pulled);
	if (r < 0)
		buf_printf(&work->errors,
			   "the GTMs together have more than %d keys, or two with one tag",
			   DNSKEYS_MAX);
	return err_pass(r);
}

/* Omits key_set_mark_past(): a clock that is behind the served roles must schedule no step. */
static int take_key_step(const struct key_work *work, struct span name, struct key_set *set)
{
	const struct key_policy policy = gtm_keys_policy(&work->conf.dnssec);
	int64_t now_s = time(NULL);
	bool signs = key_roles_assign(&set->keys, now_s, policy.key_delay_s);

	if (key_set_digest(set) != work->before.stored ||
	    (signs ? key_set_served_digest(&set->keys) : 0) != work->before.served ||
	    !key_policy_is_due(&policy, &set->keys, now_s))
		return 0;
	if (signs)
		key_set_advance(set, now_s);
	return err_pass(key_policy_apply(&policy, name, &set->keys, now_s));
}

/* The generation rises only by one, so that any step of another GTM outranks an outdated set. */
static void hold_key_steps(const struct key_work *work, struct key_set *set)
{
	const struct key_policy policy = gtm_keys_policy(&work->conf.dnssec);
	int64_t now_s = time(NULL);

	if (key_roles_assign(&set->keys, now_s, policy.key_delay_s) &&
	    key_policy_hold(&policy, &set->keys, now_s))
		set->generation++;
}

static int edit_synced_keys(const struct gtm_zone_conf *zone, struct key_set *set, void *arg)
{
	struct key_work *work = arg;
	uint8_t wire[ZONE_MAX_NAME];
	struct span name = span_of(wire, zone_name_from_text(zone->name, wire));
	int r = 0;

	set->keys.has_other_signer = work->has_other_signer;
	if (work->task.pulled)
		r = merge_pulled_set(work, name, set);
	else if (work->task.holds)
		hold_key_steps(work, set);
	else if (work->task.takes_step)
		r = take_key_step(work, name, set);
	work->stored = key_set_digest(set);
	return err_pass(r);
}

static void run_key_job(struct job *base)
{
	struct key_job *job = CONTAINER_OF(base, struct key_job, job);

	for (struct key_work *work = job->work; work < job->work + job->n; work++)
		work->r = *job->sync->setup.stopping ? -ECANCELED
						     : key_store_edit(&work->conf, edit_synced_keys,
								      work, &work->errors);
}

/* ---- control thread ---- */

static void fail_key_work(const struct key_work *work, mono_t now)
{
	struct synced_zone *zone = work->task.zone;

	if (work->r != zone->error && work->r != -ECANCELED)
		LOG_ERROR("dnssec.keys", kv_str("zone", zone->name),
			  kv_str("folder", work->conf.dnssec.dir ?: work->conf.dnssec.state),
			  kv_err(work->r), kv_span("reason", buf_span(&work->errors)),
			  kv_str("then", "the keys are unchanged; the update is retried"));
	zone->error = work->r;
	zone->retry_at = mono_add_ms(now, KEY_SYNC_RETRY_MS);
	if (work->task.from) {
		json_object_del(work->task.from->merged, zone->name);
		zone->retry_at =
			mono_add_ms(zone->retry_at, KEY_SYNC_RETRY_MS); /* after the next pull */
		work->task.from->pull_at = mono_add_ms(now, KEY_SYNC_RETRY_MS);
	}
}

static void finish_key_work(struct key_sync *sync, const struct key_work *work)
{
	struct synced_zone *zone = work->task.zone;
	struct gtm_signing *signing = key_sync_signing(sync, zone);
	mono_t now = loop_now(sync->setup.loop);

	if (work->r < 0) {
		/* Other GTMs can still pull the keys from a read-only or full disk. */
		if (signing && !zone->report.stored)
			zone->report.stored = signing->keys.stored_digest;
		fail_key_work(work, now);
		return;
	}
	zone->error = 0;
	zone->retry_at = mono_add_ms(now, work->stored == work->before.stored ? IDLE_RETRY_MS : 0);
	zone->report.stored = work->stored;
	if (signing && signing->keys.stored_digest != work->stored)
		signing->keys.next_s = 0;
	if (signing && signing->keys.next_s <= loop_wall_s(sync->setup.loop))
		resigner_wake(sync->setup.resigner);
}

static void on_key_job_done(struct mail *mail, bool dropped)
{
	struct key_job *job = CONTAINER_OF(mail, struct key_job, job.mail);
	struct key_sync *sync = job->sync;

	for (struct key_work *work = job->work; work < job->work + job->n; work++) {
		if (!dropped)
			finish_key_work(sync, work);
		json_decref(work->task.pulled);
		buf_fini(&work->errors);
	}
	if (!dropped) {
		sync->has_job = false;
		loop_timer_set(&sync->timer,
			       mono_add_ms(loop_now(sync->setup.loop), RESIGNER_START_MS));
	}
	gtm_config_unref(job->config);
	free(job);
}

int key_job_start(struct key_sync *sync, const struct key_task *tasks, size_t n)
{
	struct key_job *job = calloc(1, sizeof(*job) + n * sizeof(struct key_work));

	if (!job)
		return err_new(-ENOMEM);
	job->job = (struct job){ .run = run_key_job, .mail = { .fn = on_key_job_done } };
	job->sync = sync;
	job->config = gtm_config_ref(*sync->setup.config);
	job->n = n;
	for (size_t i = 0; i < n; i++) {
		const struct synced_zone *zone = tasks[i].zone;
		const struct gtm_signing *signing = key_sync_signing(sync, zone);

		job->work[i] = (struct key_work){
			.task = tasks[i],
			.conf = zone->conf ? *zone->conf
					   : key_store_unsigned_zone(job->config->gtm, zone->name),
			.before = zone->report,
			.has_other_signer = signing && signing->keys.keys.has_other_signer,
			.is_from_files = tasks[i].from &&
					 key_peer_report(tasks[i].from, zone).use == KEY_USE_FILES,
		};
		json_incref(tasks[i].pulled);
		buf_init(&job->work[i].errors, KEY_STORE_MAX_ERROR_BYTES);
	}
	int r = thread_pool_submit(sync->setup.pool, &job->job);
	if (r < 0) {
		on_key_job_done(&job->job.mail, true);
		return err_pass(r);
	}
	for (size_t i = 0; i < n; i++)
		tasks[i].zone->is_dirty = false;
	sync->has_job = true;
	return 0;
}
