/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_sign: checks that a zone can be signed, and adds its DNSKEY, CDS and RRSIG records.
 */
#include "gtm/dnssec/zone_sign.h"

#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/ds_record.h"
#include "gtm/dnssec/resign.h"
#include "gtm/dnssec/sig_store_file.h"
#include "gtm/dnssec/sign_priv.h"

enum { MINIMUM_BYTES = 4 };

const char sign_ttl_too_long[] = "the TTL is longer than `dnssec.max_zone_ttl`, which makes key "
				 "rollovers unsafe: lower the TTL, or raise `max_zone_ttl`";

bool name_walk_next(struct name_walk *walk)
{
	while (walk->next < walk->n_items) {
		bool has_dname = false;
		walk->run = walk->items + walk->next;
		walk->n_run = zone_items_of_name(walk->run, walk->n_items - walk->next);
		walk->next += walk->n_run;
		struct span key = zone_item_key(walk->run);
		if (walk->has_occluder && zone_key_is_below(key, walk->occluder))
			continue;
		walk->is_cut = false;
		for (size_t i = 0; i < walk->n_run; i++) {
			walk->is_cut |= key.len && walk->run[i].type == DNS_TYPE_NS;
			has_dname |= walk->run[i].type == DNS_TYPE_DNAME;
		}
		if (walk->is_cut || has_dname) {
			walk->occluder = key;
			walk->has_occluder = true;
		}
		return true;
	}
	return false;
}

size_t sign_name_of(const struct signing *signing, struct span key, uint8_t name[ZONE_MAX_NAME])
{
	struct span apex = zone_builder_apex(signing->builder);
	size_t len = zone_key_read(key, name);

	memcpy(name + len, apex.at, apex.len);
	return len + apex.len;
}

/* Existing DNSSEC records would conflict with the generated ones. */
static void check_unsigned(struct signing *signing, const struct zone_item *items, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (!zone_type_is_generated(items[i].type))
			continue;
		zone_error(signing->errors, &items[i],
			   "the zone is signed already: remove its DNSSEC records, or remove "
			   "`dnssec`");
		return;
	}
}

static void check_max_zone_ttl(struct signing *signing, const struct zone_item *items, size_t n)
{
	uint32_t max_ttl_s = signing->signer->max_ttl_s;

	for (size_t i = 0; max_ttl_s && i < n; i++) {
		if (items[i].ttl_s > max_ttl_s) {
			zone_error(signing->errors, &items[i], sign_ttl_too_long);
			return;
		}
	}
}

/* Returns false without a usable SOA, which the builder reports. */
static bool read_apex(struct signing *signing, const struct zone_item *items, size_t n)
{
	bool has_soa = false;

	for (size_t i = 0; i < n && items[i].key_len == 0; i++) {
		signing->omits_cds |=
			items[i].type == DNS_TYPE_CDS || items[i].type == DNS_TYPE_CDNSKEY ||
			(items[i].type == DNS_TYPE_DNSKEY &&
			 !dnskeys_find_rdata(signing->signer->keys, zone_item_rdata(&items[i])));
		if (items[i].type != DNS_TYPE_SOA || items[i].rdata_len < MINIMUM_BYTES)
			continue;
		signing->denial_ttl_s =
			MIN(items[i].ttl_s,
			    wire_get_u32(items[i].rdata + items[i].rdata_len - MINIMUM_BYTES));
		has_soa = true;
	}
	return has_soa;
}

static int add_to_apex(const struct signing *signing, uint16_t type, struct span rdata)
{
	const struct zone_record record = { .name = zone_builder_apex(signing->builder),
					    .type = type,
					    .ttl_s = signing->signer->key_ttl_s,
					    .rdata = rdata };

	return err_pass(zone_builder_add(signing->builder, &record));
}

/* CDS and CDNSKEY let a registrar update the DS automatically (RFC 7344, 8078). */
static int add_cds_records(const struct signing *signing, const struct dnskey *key)
{
	uint8_t ds[DNSKEY_DS];
	int r = dnskey_ds(key, zone_builder_apex(signing->builder), ds);

	if (r == 0)
		r = add_to_apex(signing, DNS_TYPE_CDS, span_of(ds, sizeof(ds)));
	if (r == 0)
		r = add_to_apex(signing, DNS_TYPE_CDNSKEY, span_of(key->rdata, key->rdata_len));
	return err_pass(r);
}

/* A CDS RRset replaces all DS records, so the signer's own would drop those of another signer. */
static int add_dnskey_records(const struct signing *signing)
{
	const struct dnskeys *keys = signing->signer->keys;
	int r = 0;

	for (size_t i = 0; r == 0 && i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		if (key->is_published)
			r = add_to_apex(signing, DNS_TYPE_DNSKEY,
					span_of(key->rdata, key->rdata_len));
		if (r == 0 && !signing->omits_cds && key->is_for_parent)
			r = add_cds_records(signing, key);
	}
	return err_pass(r);
}

/* An RRSIG identifies its key by tag, and tags can collide. */
static bool has_key_with_unique_tag(const struct rrset_wire *set, const struct dnskey *key)
{
	bool has = false;

	for (size_t at = 0; at < set->len;) {
		struct span rdata = rrset_record_data(set->bytes + at);
		if (span_eq(rdata, span_of(key->rdata, key->rdata_len)))
			has = true;
		else if (dnskey_tag(rdata) == key->tag)
			return false;
		at += WIRE_RECORD_HEAD + rdata.len;
	}
	return has;
}

static void find_old_keys(struct signing *signing)
{
	const struct dnskeys *keys = signing->signer->keys;
	const struct zone *old = signing->signer->old;
	const struct rrset_wire *set =
		old ? zone_node_rrset(zone_first(old), DNS_TYPE_DNSKEY) : NULL;

	for (size_t i = 0; set && i < keys->n; i++) {
		if (has_key_with_unique_tag(set, &keys->keys[i]))
			signing->old_keys |= UINT64_C(1) << i;
	}
}

/* ---- RRSIGs: lists the RRsets, signs them in parallel, then adds the records serially ---- */

struct sign_task {
	size_t first, n; /* the RRset's range in the items */
	const struct dnskey *key;
	struct rrsig_value made;
	bool is_new; /* not reused */
};

struct sign_tasks {
	const struct signing *signing;
	const struct zone_item *items;
	struct buf list; /* of struct sign_task */
	struct arena signatures;
};

static int list_rrset_tasks(struct sign_tasks *tasks, const struct zone_item *set, size_t n)
{
	const struct dnskeys *keys = tasks->signing->signer->keys;
	struct sign_task task = { .first = (size_t)(set - tasks->items), .n = n };

	for (size_t i = 0; i < keys->n; i++) {
		task.key = &keys->keys[i];
		if (!rrsig_key_signs(task.key, set->type))
			continue;
		task.made.signature =
			arena_take_bytes(&tasks->signatures, dnskey_signature_len(task.key));
		buf_add(&tasks->list, span_of(&task, sizeof(task)));
		if (!task.made.signature || tasks->list.failed)
			return err_new(-ENOMEM);
	}
	return 0;
}

static int list_name_tasks(struct sign_tasks *tasks, const struct name_walk *name)
{
	int r = 0;

	for (size_t i = 0, n; r == 0 && i < name->n_run; i += n) {
		uint16_t type = name->run[i].type;
		for (n = 1; i + n < name->n_run && name->run[i + n].type == type;)
			n++;
		bool is_authoritative =
			!name->is_cut || type == DNS_TYPE_DS || type == DNS_TYPE_NSEC;
		if (type != ZONE_STEERED && is_authoritative)
			r = list_rrset_tasks(tasks, &name->run[i], n);
	}
	return err_pass(r);
}

/* Returns the task's RRset without RDATA. `name` is storage for the owner. */
static struct rrset task_rrset(const struct sign_tasks *tasks, const struct sign_task *task,
			       uint8_t name[ZONE_MAX_NAME])
{
	const struct zone_item *items = &tasks->items[task->first];
	struct rrset set = { .type = items->type, .ttl_s = items->ttl_s };

	for (size_t i = 1; i < task->n; i++)
		set.ttl_s = MIN(set.ttl_s, items[i].ttl_s);
	set.name = span_of(name, sign_name_of(tasks->signing, zone_item_key(items), name));
	return set;
}

/* Reuses a signature from the old zone or the store, if it is valid long enough. */
static bool reuse_signature(const struct sign_tasks *tasks, struct sign_task *task,
			    const struct rrset *set, struct parallel_scratch *scratch)
{
	const struct zone_signer *signer = tasks->signing->signer;
	const struct sig_query query = {
		.key = task->key,
		.zone = zone_builder_apex(tasks->signing->builder),
		.set = set,
		.now_s = signer->now_s,
		.until_s = signer->now_s + signer->validity_s / 2,
	};
	bool may_be_old = tasks->signing->old_keys >> (task->key - signer->keys->keys) & 1;
	const uint8_t *old =
		may_be_old ? resign_find(signer, task->key, set, query.until_s, scratch) : NULL;

	if (old)
		rrsig_read(old, query.zone, task->key, &task->made);
	return old || (signer->store &&
		       sig_store_find(signer->store, &query, &scratch->bytes, &task->made));
}

static int reuse_or_sign(const struct sign_tasks *tasks, struct sign_task *task,
			 const struct rrset *set, struct parallel_scratch *scratch)
{
	struct span zone = zone_builder_apex(tasks->signing->builder);
	struct rrsig_params by =
		zone_signer_params(tasks->signing->signer, task->key, zone, set->name);
	uint8_t made[RRSIG_MAX];
	size_t len;

	if (reuse_signature(tasks, task, set, scratch))
		return 0;
	int r = rrsig_sign(&by, set, &scratch->bytes, made, &len);
	if (r < 0)
		return err_pass(r);
	rrsig_read(made, zone, task->key, &task->made);
	task->is_new = true;
	return 0;
}

static int run_sign_task(void *arg, size_t at, struct parallel_scratch *scratch)
{
	struct sign_tasks *tasks = arg;
	struct sign_task *task = (struct sign_task *)(void *)tasks->list.at + at;
	uint8_t name[ZONE_MAX_NAME];
	struct rrset set = task_rrset(tasks, task, name);
	struct span *rdata = arena_take(&scratch->arena, task->n * sizeof(*rdata));

	for (size_t i = 0; rdata && i < task->n; i++) {
		struct span bytes = zone_item_rdata(&tasks->items[task->first + i]);
		rdata[i] = canon_rdata(set.type, bytes, &scratch->arena);
		if (!rdata[i].at)
			return err_new(-ENOMEM);
	}
	if (!rdata)
		return err_new(-ENOMEM);
	set.rdata = rdata;
	set.n = canon_sort(rdata, task->n);
	return err_pass(reuse_or_sign(tasks, task, &set, scratch));
}

static int add_rrsig_record(const struct sign_tasks *tasks, const struct sign_task *task)
{
	uint8_t name[ZONE_MAX_NAME], rdata[RRSIG_MAX];
	struct rrset set = task_rrset(tasks, task, name);
	const struct rrsig_params by = { task->key, zone_builder_apex(tasks->signing->builder),
					 task->made.begins_s, task->made.ends_s };
	size_t len = rrsig_head(&by, &set, rdata);

	memcpy(rdata + len, task->made.signature, dnskey_signature_len(task->key));
	const struct zone_record record = {
		.name = set.name,
		.type = DNS_TYPE_RRSIG,
		.ttl_s = set.ttl_s,
		.rdata = span_of(rdata, len + dnskey_signature_len(task->key)),
		.pos = tasks->items[task->first].pos,
	};
	return err_pass(zone_builder_add(tasks->signing->builder, &record));
}

int sign_add_signatures(struct signing *signing)
{
	struct sign_tasks tasks = { .signing = signing };
	size_t n_items, n_made = 0;
	int r = 0;

	find_old_keys(signing);
	arena_init(&tasks.signatures, SIZE_MAX);
	buf_init(&tasks.list, SIZE_MAX);
	tasks.items = zone_builder_sort(signing->builder, &n_items);
	struct name_walk name = name_walk(tasks.items, n_items);
	while (r == 0 && name_walk_next(&name))
		r = list_name_tasks(&tasks, &name);
	const struct sign_task *list = (const void *)tasks.list.at;
	size_t n = tasks.list.len / sizeof(*list);
	if (r == 0)
		r = parallel_for(n, run_sign_task, &tasks, signing->signer->stop);
	for (size_t i = 0; r == 0 && i < n; i++) {
		r = add_rrsig_record(&tasks, &list[i]);
		n_made += list[i].is_new;
		tasks.items = zone_builder_items(signing->builder); /* adding may reallocate them */
	}
	if (signing->signer->ret_n_made)
		*signing->signer->ret_n_made = n_made;
	buf_fini(&tasks.list);
	arena_fini(&tasks.signatures);
	return err_pass(r);
}

int zone_sign(struct zone_builder *builder, struct zone_errors *errors, const void *signer)
{
	struct signing signing = { .builder = builder, .signer = signer, .errors = errors };
	size_t n;
	const struct zone_item *items = zone_builder_sort(builder, &n);

	check_unsigned(&signing, items, n);
	check_max_zone_ttl(&signing, items, n);
	if (errors->n || !read_apex(&signing, items, n))
		return 0;
	int r = add_dnskey_records(&signing);
	if (r == 0)
		r = sign_add_chain(&signing);
	if (r == 0)
		r = sign_add_signatures(&signing);
	return err_pass(r);
}
