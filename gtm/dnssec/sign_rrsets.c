/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_rrsets: lists a zone's RRsets, signs them in parallel, then adds the RRSIGs on one thread.
 */
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/resign.h"
#include "gtm/dnssec/sig_store.h"
#include "gtm/dnssec/sign_priv.h"

struct job {
	size_t first, n; /* the RRset's range in the items */
	const struct dnskey *key;
	struct rrsig_made made;
	bool is_new; /* not reused */
};

struct jobs {
	const struct signing *signing;
	const struct zone_item *items;
	struct job *list; /* owned */
	size_t n, cap;
};

static int add_job(struct jobs *jobs, const struct job *job)
{
	if (jobs->n == jobs->cap) {
		size_t cap = jobs->cap ? jobs->cap * 2 : 64;
		struct job *list = reallocarray(jobs->list, cap, sizeof(*list));
		if (!list)
			return err_new(-ENOMEM);
		jobs->list = list;
		jobs->cap = cap;
	}
	jobs->list[jobs->n++] = *job;
	return 0;
}

static int list_set(struct jobs *jobs, const struct zone_item *set, size_t n)
{
	const struct dnskeys *keys = jobs->signing->signer->keys;
	struct job job = { .first = (size_t)(set - jobs->items), .n = n };
	int r = 0;

	for (size_t i = 0; r == 0 && i < keys->n; i++) {
		job.key = &keys->keys[i];
		if (rrsig_is_due(job.key, set->type))
			r = add_job(jobs, &job);
	}
	return err_pass(r);
}

static int list_name(struct jobs *jobs, const struct name_walk *name)
{
	int r = 0;

	for (size_t i = 0, n; r == 0 && i < name->n_run; i += n) {
		uint16_t type = name->run[i].type;
		for (n = 1; i + n < name->n_run && name->run[i + n].type == type;)
			n++;
		bool is_ours = !name->is_cut || type == DNS_TYPE_DS || type == DNS_TYPE_NSEC;
		if (type != ZONE_STEERED && is_ours)
			r = list_set(jobs, &name->run[i], n);
	}
	return err_pass(r);
}

/* ---- signing ---- */

/* Returns the task's RRset without RDATA. `name` is storage for the owner. */
static struct rrset set_of(const struct jobs *jobs, const struct job *job,
			   uint8_t name[ZONE_MAX_NAME])
{
	const struct zone_item *items = &jobs->items[job->first];
	struct rrset set = { .type = items->type, .ttl_s = items->ttl_s };

	for (size_t i = 1; i < job->n; i++)
		set.ttl_s = MIN(set.ttl_s, items[i].ttl_s);
	set.name = span_of(name, sign_name_of(jobs->signing, zone_item_key(items), name));
	return set;
}

/* Reuses a signature from the old zone or the store, if it is valid long enough. */
static bool find_signature(const struct jobs *jobs, struct job *job, const struct rrset *set,
			   struct crew_scratch *scratch)
{
	const struct zone_signer *signer = jobs->signing->signer;
	const struct ledger_wish wish = {
		.key = job->key,
		.zone = zone_builder_apex(jobs->signing->builder),
		.set = set,
		.now_s = signer->now_s,
		.until_s = signer->now_s + signer->validity_s / 2,
	};
	bool may_be_old = jobs->signing->old_keys >> (job->key - signer->keys->keys) & 1;
	const uint8_t *old =
		may_be_old ? resign_find(signer, job->key, set, wish.until_s, scratch) : NULL;

	if (old)
		job->made = rrsig_read(old, wish.zone);
	return old ||
	       (signer->ledger && ledger_find(signer->ledger, &wish, &scratch->bytes, &job->made));
}

static int make_signature(const struct jobs *jobs, struct job *job, const struct rrset *set,
			  struct crew_scratch *scratch)
{
	struct span zone = zone_builder_apex(jobs->signing->builder);
	struct rrsig_by by = zone_signer_by(jobs->signing->signer, job->key, zone, set->name);
	uint8_t made[RRSIG_MAX];
	size_t len;

	if (find_signature(jobs, job, set, scratch))
		return 0;
	int r = rrsig_make(&by, set, &scratch->bytes, made, &len);
	if (r < 0)
		return err_pass(r);
	job->made = rrsig_read(made, zone);
	job->is_new = true;
	return 0;
}

static int sign_one(void *arg, size_t at, struct crew_scratch *scratch)
{
	struct jobs *jobs = arg;
	struct job *job = &jobs->list[at];
	uint8_t name[ZONE_MAX_NAME];
	struct rrset set = set_of(jobs, job, name);
	struct span *rdata = arena_take(&scratch->arena, job->n * sizeof(*rdata));

	for (size_t i = 0; rdata && i < job->n; i++) {
		struct span bytes = zone_item_rdata(&jobs->items[job->first + i]);
		rdata[i] = canon_rdata(set.type, bytes, &scratch->arena);
		if (!rdata[i].at)
			return err_new(-ENOMEM);
	}
	if (!rdata)
		return err_new(-ENOMEM);
	set.rdata = rdata;
	set.n = canon_sort(rdata, job->n);
	return err_pass(make_signature(jobs, job, &set, scratch));
}

static int add_signature(const struct jobs *jobs, const struct job *job)
{
	uint8_t name[ZONE_MAX_NAME], rdata[RRSIG_MAX];
	struct rrset set = set_of(jobs, job, name);
	const struct rrsig_by by = { job->key, zone_builder_apex(jobs->signing->builder),
				     job->made.begins_s, job->made.ends_s };
	size_t len = rrsig_head(&by, &set, rdata);

	memcpy(rdata + len, job->made.signature, DNSKEY_SIGNATURE);
	const struct zone_record record = {
		.name = set.name,
		.type = DNS_TYPE_RRSIG,
		.ttl_s = set.ttl_s,
		.rdata = span_of(rdata, len + DNSKEY_SIGNATURE),
		.place = jobs->items[job->first].place,
	};
	return err_pass(zone_builder_add(jobs->signing->builder, &record));
}

static size_t count_new(const struct jobs *jobs)
{
	size_t n = 0;

	for (size_t i = 0; i < jobs->n; i++)
		n += jobs->list[i].is_new;
	return n;
}

int sign_add_signatures(struct signing *signing)
{
	struct jobs jobs = { .signing = signing };
	size_t n_items;
	int r = 0;

	jobs.items = zone_builder_sort(signing->builder, &n_items);
	struct name_walk name = name_walk(jobs.items, n_items);
	while (r == 0 && name_walk_next(&name))
		r = list_name(&jobs, &name);
	if (r == 0)
		r = crew_run(jobs.n, sign_one, &jobs, signing->signer->stop);
	for (size_t i = 0; r == 0 && i < jobs.n; i++) {
		r = add_signature(&jobs, &jobs.list[i]);
		jobs.items = zone_builder_items(signing->builder); /* adding may reallocate them */
	}
	if (signing->signer->ret_n_made)
		*signing->signer->ret_n_made = count_new(&jobs);
	free(jobs.list);
	return err_pass(r);
}
