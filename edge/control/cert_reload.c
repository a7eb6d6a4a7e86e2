/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_reload: reloads changed TLS certificate files, rotates session ticket keys and sets up OCSP
 * stapling. The loader thread checks the files every 2 s, and the workers get the new certificates.
 * An invalid file is logged, and the previous certificates stay in use.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/acme/manager.h"
#include "edge/control/control_priv.h"
#include "edge/tls/cert_expiry.h"
#include "edge/tls/ocsp_stapling.h"

enum { LOOK_MS = 2000 };

static void on_fault(void *arg, const void *place, const char *text)
{
	unsigned *n_faults = arg;

	(void)place;
	(*n_faults)++;
	LOG_ERROR("certificates.kept", kv_str("reason", text));
}

/* Lists the TLS contexts of listeners with OCSP stapling. With NULL, only counts them. */
static size_t contexts_list(const struct control *control, const struct edge_certs *certs,
			    struct tls_context **contexts)
{
	size_t n = 0;

	for (size_t i = 0; i < certs->n_sets; i++) {
		const struct cert_set *set = certs->sets[i];
		bool staples = control->plan->edge->listeners[i].tls.ocsp_stapling;
		for (size_t k = 0; set && staples && k < cert_set_count(set); k++) {
			if (contexts)
				contexts[n] = cert_set_at(set, k);
			n++;
		}
	}
	return n;
}

static void certs_staple(struct control *control, const struct edge_certs *certs)
{
	size_t n = contexts_list(control, certs, NULL);
	CLEANUP(free_drop)
	struct tls_context **contexts = calloc(n + 1, sizeof(struct tls_context *));
	int r = contexts && control->stapler ? 0 : -ENOMEM;

	if (r == 0) {
		contexts_list(control, certs, contexts);
		r = stapler_set(control->stapler, contexts, n);
	}
	if (r < 0)
		LOG_ERROR("ocsp.set", kv_err(r));
}

/* Starts expiry monitoring and OCSP stapling for the certificates now in use. */
static void certs_watch(struct control *control, const struct edge_certs *certs)
{
	int r = expiries_set(&control->expiries, certs->sets, certs->n_sets);

	if (r < 0)
		LOG_ERROR("certificates.unwatched", kv_err(r));
	control->loader.stamp_loaded = certs->stamp;
	metric_add(control->daemon.metrics, CONTROL_METRIC_CERTS_PARSED, certs->n_loaded);
	certs_staple(control, certs);
}

static void certs_send(struct control *control, struct edge_certs *certs)
{
	for (size_t i = 0; i < control->daemon.n_workers; i++) {
		int r = worker_set_certs(control->daemon.workers[i], certs);
		if (r < 0) /* this worker keeps its certificates until the next change */
			LOG_ERROR("certificates.send", kv_uint("worker", i), kv_err(r));
	}
}

struct certs_job {
	struct errand errand;
	struct control *control;
	struct edge_plan *plan;            /* a reference */
	uint64_t stamp_loaded, stamp_seen; /* copies of the loader's, which the job updates */
	bool reads;
	struct edge_certs *certs; /* a reference; NULL: unchanged, or refused */
};

static void certs_load(struct control_loader *loader, struct certs_job *job)
{
	const struct edge_certs_reload reload = { loader->certs, &loader->is_stopping };
	unsigned n_faults = 0;
	int r = edge_certs_new(job->plan->edge, job->plan->tickets, reload, on_fault, &n_faults,
			       &job->certs);

	if (r < 0 && r != -ECANCELED)
		LOG_ERROR("certificates.kept", kv_err(r));
	if (n_faults)
		edge_certs_unref(TAKE(job->certs));
	if (job->certs)
		control_loader_keep(loader, job->certs);
}

/* On the loader's thread. */
static void certs_job_run(struct errand *errand)
{
	struct certs_job *job = CONTAINER_OF(errand, struct certs_job, errand);
	uint64_t stamp = edge_certs_stamp(job->plan->edge);

	edge_certs_unref(TAKE(job->control->loader.retired));
	/* A certificate and its key are two files, so they must be unchanged for two checks. */
	job->reads |= stamp != job->stamp_loaded && stamp == job->stamp_seen;
	job->stamp_seen = stamp;
	if (!job->reads)
		return;
	job->stamp_loaded = stamp;
	certs_load(&job->control->loader, job);
}

static void certs_job_finish(struct control *control, const struct certs_job *job)
{
	MUST(job->plan == control->plan); /* a later reload finishes later */
	control->loader.stamp_loaded = job->stamp_loaded;
	control->loader.stamp_seen = job->stamp_seen;
	if (job->certs) {
		LOG_INFO("certificates.loaded", kv_uint("parsed", job->certs->n_loaded));
		certs_watch(control, job->certs);
		certs_send(control, job->certs);
	}
	if (job->reads)
		metric_add(control->daemon.metrics,
			   job->certs ? CONTROL_METRIC_CERTS : CONTROL_METRIC_CERTS_FAILED, 1);
	if (control->loader.must_read_certs)
		control_certs_renew(control);
}

static void on_certs_job_done(struct mail *mail, bool dropped)
{
	struct certs_job *job = CONTAINER_OF(mail, struct certs_job, errand.mail);

	job->control->loader.n_jobs--;
	if (!dropped)
		certs_job_finish(job->control, job);
	edge_certs_unref(job->certs);
	edge_plan_unref(job->plan);
	free(job);
}

/* If the loader is busy, or memory is short, the next check tries again. */
static void certs_check(struct control *control)
{
	struct control_loader *loader = &control->loader;
	struct certs_job *job = loader->n_jobs ? NULL : malloc(sizeof(*job));

	if (!job)
		return;
	*job = (struct certs_job){
		.errand = { .run = certs_job_run, .mail = { .fn = on_certs_job_done } },
		.control = control,
		.plan = edge_plan_ref(control->plan),
		.stamp_loaded = loader->stamp_loaded,
		.stamp_seen = loader->stamp_seen,
		.reads = loader->must_read_certs,
	};
	loader->n_jobs++;
	if (errands_send(loader->thread, &job->errand) == 0)
		loader->must_read_certs = false;
	else
		on_certs_job_done(&job->errand.mail, true);
}

void control_certs_renew(struct control *control)
{
	control->loader.must_read_certs = true;
	certs_check(control);
}

static void on_look(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (control->acme)
		acme_keeper_mend(control->acme);
	if (control->daemon.phase != DAEMON_STARTING)
		certs_check(control);
	loop_timer_set(&control->certs_timer, mono_add_ms(loop_now(control->loop), LOOK_MS));
}

static void rotation_wait(struct control *control)
{
	int64_t wait_ms = control->plan->edge->tls.ticket_rotation_ms;

	loop_timer_set(&control->tickets_timer, mono_add_ms(loop_now(control->loop), wait_ms));
}

static bool ticket_key_make(const uint8_t secret[CLUSTER_SECRET_BYTES],
			    struct tls_ticket_key *ret_key)
{
	return crypto_hkdf_sha256(span_of(secret, CLUSTER_SECRET_BYTES), SPAN_NONE,
				  SPAN_LIT("meridian session ticket 1"), (uint8_t *)ret_key,
				  sizeof(*ret_key)) == 0;
}

/* The cluster's first keys arrive just after the start, so the local key is kept to decrypt tickets
 * issued until then. Later sets include the previous key, except after an eviction, because the
 * evicted member has it. */
void control_tickets_share(const struct cluster_secrets *secrets, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct tls_ticket_key keys[CLUSTER_SECRETS + 1];
	size_t n = CLUSTER_SECRETS;
	bool old, whole = true;

	_Static_assert((int)CLUSTER_SECRETS + 1 <= (int)TLS_TICKET_KEYS, "there is room for all");
	for (size_t i = 0; i < CLUSTER_SECRETS; i++)
		whole &= ticket_key_make(secrets->keys[i], &keys[i]);
	if (!control->tickets_shared)
		n += tls_tickets_find(control->plan->tickets, NULL, &keys[n], &old);
	if (whole) {
		tls_tickets_set(control->plan->tickets, keys, n);
		control->tickets_shared = true;
	}
	crypto_wipe(keys, sizeof(keys));
}

static void on_rotation(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	int r = control->tickets_shared ? 0 : tls_tickets_rotate(control->plan->tickets);

	if (r < 0)
		LOG_ERROR("tickets.kept", kv_err(r));
	rotation_wait(control);
}

void control_certs_taken(struct control *control)
{
	certs_watch(control, control->plan->certs);
	if (control->acme)
		acme_keeper_set(control->acme, &control->plan->edge->acme,
				&control->plan->snapshot);
}

void control_certs_start(struct control *control)
{
	int r = stapler_new(control->loop, &control->stapler);

	if (r < 0)
		LOG_ERROR("ocsp.start", kv_err(r));
	control_certs_taken(control);
	loop_timer_init(&control->certs_timer, control->loop, on_look, control);
	loop_timer_init(&control->tickets_timer, control->loop, on_rotation, control);
	on_look(control);
	rotation_wait(control);
}

void control_certs_stop(struct control *control)
{
	loop_timer_stop(&control->certs_timer);
	loop_timer_stop(&control->tickets_timer);
	expiries_free(&control->expiries);
	stapler_free(control->stapler);
}
