/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: reports all errors of the configuration and the zone files at once. An unreadable GeoIP
 * database is an error only if it replaces a usable one. Otherwise it gets a warning, and regions
 * are tried in order.
 */
#include "gtm/conf/compiled.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/tls/tls.h"
#include "gtm/conf/acme_dns01.h"
#include "gtm/conf/unsign_check.h"
#include "gtm/conf/warnings.h"
#include "gtm/conf/zone_checks.h"
#include "gtm/dnssec/sig_store.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_load.h"

enum { MAX_ERROR_BYTES = 256 * 1024, MAX_SAID_BYTES = 255, MAX_SECRETS_BYTES = 4096 };

static void plan_free(struct snapshot *snapshot)
{
	struct gtm_plan *plan = CONTAINER_OF(snapshot, struct gtm_plan, snapshot);

	if (plan->zones)
		snapshot_unref(zone_set_snapshot(plan->zones));
	if (plan->book)
		snapshot_unref(sign_book_snapshot(plan->book));
	gtm_steering_fini(&plan->steering);
	gtm_transfers_fini(&plan->transfers);
	response_limit_free(plan->limit);
	dnstap_free(plan->audience.tap);
	query_log_free(plan->audience.log);
	tls_unref(plan->tls);
	buf_fini(&plan->included);
	conf_free(plan->conf);
	free(plan);
}

static int begin_keys(const struct gtm_plan *plan)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < zone_set_n_zones(plan->zones); i++) {
		struct gtm_signing *signing = gtm_signing_of(zone_set_at(plan->zones, i));
		if (signing)
			r = gtm_keys_begin(&plan->gtm->dns.zones[i], &signing->keys);
	}
	return err_pass(r);
}

int gtm_plan_begin(struct gtm_plan *plan)
{
	const struct gtm_dns_conf *dns = &plan->gtm->dns;
	int r = begin_keys(plan);

	if (r == 0 && dns->query_log.set)
		r = query_log_new(&dns->query_log, &plan->audience.log);
	if (r == 0 && dns->dnstap.set)
		r = dnstap_new(&dns->dnstap, &plan->audience.tap);
	return err_pass(r);
}

const struct audience *gtm_plan_audience(const struct gtm_plan *plan)
{
	return plan->audience.tap || plan->audience.log ? &plan->audience : NULL;
}

struct gtm_plan *gtm_plan_ref(struct gtm_plan *plan)
{
	snapshot_ref(&plan->snapshot);
	return plan;
}

void gtm_plan_unref(struct gtm_plan *plan)
{
	if (plan)
		snapshot_unref(&plan->snapshot);
}

void gtm_plan_set_zones(struct gtm_plan *plan, struct zone_set *zones)
{
	snapshot_unref(zone_set_snapshot(plan->zones));
	plan->zones = zones;
}

void gtm_plan_retire(struct gtm_plan *plan)
{
	snapshot_unref(zone_set_snapshot(TAKE(plan->zones)));
}

/* Only steered names in signed zones need the cache. */
static int open_book(struct gtm_plan *plan)
{
	const struct gtm_dns_conf *dns = &plan->gtm->dns;
	bool is_needed = false;

	for (size_t i = 0; i < dns->n_zones; i++)
		is_needed |= dns->zones[i].dnssec.set && dns->zones[i].n_steer;
	return is_needed ? err_pass(sign_book_new(time(NULL), &plan->book)) : 0;
}

bool gtm_plan_book_is_old(const struct gtm_plan *plan, int64_t now_s)
{
	return plan->book && gtm_signing_is_old(plan->zones, sign_book_began_s(plan->book), now_s);
}

void gtm_plan_set_book(struct gtm_plan *plan, struct sign_book *book)
{
	snapshot_unref(sign_book_snapshot(plan->book));
	plan->book = book;
}

struct gtm_seal {
	const struct gtm_plan *plan;
	const struct zone_set *zones; /* the current versions */
	struct sign_book *book;       /* NULL: no steered name is in a signed zone */
};

/* Returns false if the GTM does not sign the name's zone. */
static bool find_whom(const struct gtm_seal *seal, size_t name, uint8_t wire[ZONE_MAX_NAME],
		      struct sign_whom *ret_whom)
{
	const struct gtm_plan *plan = seal->plan;
	const struct zone *zone = zone_set_at(seal->zones, plan->steering.zone_of_name[name]);
	const struct gtm_signing *signing = gtm_signing_of(zone);

	if (!signing)
		return false;
	*ret_whom = (struct sign_whom){
		.signer = &signing->signer,
		.zone = zone,
		.name = span_of(wire,
				zone_name_from_text(plan->steering.conf.names[name].name, wire)),
	};
	return true;
}

static int sign(const void *arg, size_t name, const struct rr_image *const *records, size_t n,
		const struct rr_image **ret_signatures)
{
	const struct gtm_seal *seal = arg;
	uint8_t wire[ZONE_MAX_NAME];
	struct sign_whom whom;

	if (!find_whom(seal, name, wire, &whom))
		return 0;
	return err_pass(sign_book_set(seal->book, &whom, records, n, ret_signatures));
}

static int deny(const void *arg, size_t name, bool lacks_a, bool lacks_aaaa,
		const struct zone_node **ret_denier)
{
	const struct gtm_seal *seal = arg;
	uint8_t wire[ZONE_MAX_NAME];
	struct sign_whom whom;

	if (!find_whom(seal, name, wire, &whom))
		return 0;
	return err_pass(sign_book_deny(seal->book, &whom, (struct sign_lack){ lacks_a, lacks_aaaa },
				       ret_denier));
}

/* Before the table is shared, on the thread that owns the cache. Errors: -ENOMEM, -EIO. */
static int gtm_seal(const struct gtm_seal *seal, struct steer_table *table)
{
	const struct steer_signer signer = {
		.sign = sign,
		.deny = deny,
		.arg = seal,
		.keeper = seal->book ? sign_book_snapshot(seal->book) : NULL,
	};

	return seal->book ? err_pass(steer_table_sign(table, &signer)) : 0;
}

int gtm_plan_rehearse(const struct gtm_plan *plan, const struct zone_set *zones, struct view *view,
		      struct sign_book *book)
{
	const struct gtm_seal seal = { plan, zones, book };
	struct steer_table *table;
	int r = steer_table_first(&plan->steering.conf, view, &table);

	if (r < 0)
		return err_pass(r);
	r = gtm_seal(&seal, table);
	snapshot_unref(steer_table_snapshot(table));
	return err_pass(r);
}

/* ---- zones --------------------------------------------------------------------------------- */

/* A secondary zone can be transferred again, so a missing or corrupt file (after a power cut, for
 * example) does not keep the other zones from being served. */
static int make_absent(const struct gtm_zone_conf *zone, int error, struct span why,
		       struct zone **ret_zone)
{
	uint8_t name[ZONE_MAX_NAME];

	if (error != -ENOENT)
		LOG_WARN("zone.spoiled", kv_str("file", zone->file), kv_err(error),
			 kv_span("reason", why), kv_str("then", "the zone is transferred again"));
	return err_pass(
		zone_new_absent(span_of(name, zone_name_from_text(zone->name, name)), ret_zone));
}

/* True for an error that is not caused by the zone file. */
static bool is_over(int r)
{
	return r == -ENOMEM || r == -ECANCELED;
}

/* `signing` may be NULL. */
static int finish_zone(struct gtm_plan *plan, const struct gtm_zone_conf *conf,
		       struct gtm_signing *signing, struct buf *zone_errors, struct zone **zone)
{
	int r = signing ? gtm_signing_number(signing, zone) : 0;

	if (r == 0)
		r = gtm_plain_make(plan->gtm, conf, signing, zone_errors, *zone);
	if (r < 0)
		return err_pass(r);
	if (signing)
		zone_attach(*zone, snapshot_ref(&signing->snapshot));
	return 0;
}

/* Reuses the signatures of unchanged RRsets, from this process or an earlier one. */
static void recall_signatures(const struct gtm_plan *plan, const char *zone,
			      struct gtm_signing *signing)
{
	uint8_t name[ZONE_MAX_NAME];

	signing->signer.ret_n_made = &signing->n_made;
	if (!signing->signer.old && plan->gtm->state_folder)
		signing->signer.ledger = ledger_recall(
			plan->gtm->state_folder, span_of(name, zone_name_from_text(zone, name)));
}

static void forget_signatures(struct gtm_signing *signing)
{
	ledger_free(signing->signer.ledger);
	signing->signer.ledger = NULL;
	signing->signer.old = NULL;
	signing->signer.ret_n_made = NULL;
}

static void report_warnings(struct conf *conf, const struct gtm_zone_conf *zone, struct span lines)
{
	struct span line;

	while (span_cut(&lines, '\n', &line)) {
		if (line.len)
			conf_warn(conf, &zone->file, "%.*s", SPAN_FMT(line));
	}
}

/* Errors: as zone_load(). */
static int sign_and_load(struct gtm_plan *plan, size_t i, const struct gtm_plan_served *served,
			 struct gtm_signing *signing, struct buf *zone_errors,
			 struct zone **ret_zone)
{
	const struct gtm_zone_conf *zone = &plan->gtm->dns.zones[i];
	CLEANUP(free_drop) struct zone_steer_name *steer = gtm_signing_steered(plan->gtm, i);
	CLEANUP(buf_fini) struct buf warnings;
	const struct zone_source source = {
		.path = zone->file,
		.origin = zone->name,
		.steer = steer,
		.n_steer = zone->n_steer,
		.sign = signing ? zone_sign : NULL,
		.signer = signing ? &signing->signer : NULL,
		.stop = served->ending,
		.included = zone->n_primaries ? NULL : &plan->included,
		.warnings = &warnings,
	};
	struct zone *loaded;

	buf_init(&warnings, MAX_ERROR_BYTES);
	if (!steer)
		return err_new(-ENOMEM);
	if (signing) {
		signing->signer.stop = served->ending;
		recall_signatures(plan, zone->name, signing);
	}
	int r = zone_load(&source, zone_errors, &loaded);
	if (signing)
		forget_signatures(signing);
	report_warnings(plan->conf, zone, buf_span(&warnings));
	if (r < 0)
		return err_pass(r);
	r = finish_zone(plan, zone, signing, zone_errors, &loaded);
	if (signing)
		signing->signer.stop = NULL;
	if (r < 0)
		zone_free(loaded);
	else
		*ret_zone = loaded;
	return err_pass(r);
}

static int load_zone(struct gtm_plan *plan, size_t i, const struct gtm_plan_served *served,
		     struct buf *zone_errors)
{
	const struct gtm_zone_conf *zone = &plan->gtm->dns.zones[i];
	struct gtm_signing *signing = NULL;
	struct zone *loaded = NULL;
	int r = zone->dnssec.set ? gtm_signing_read(zone, served->zones, zone_errors, &signing) : 0;

	if (r < 0)
		return r == -EINVAL ? 0 : err_pass(r); /* -EINVAL is already reported */
	size_t before = zone_errors->len;
	r = sign_and_load(plan, i, served, signing, zone_errors, &loaded);
	gtm_signing_unref(signing);
	if (r < 0 && !is_over(r) && zone->n_primaries) {
		r = make_absent(zone, r, span_from(buf_span(zone_errors), before), &loaded);
		zone_errors->len = before;
	}
	if (r == 0)
		return err_pass(zone_set_add(plan->zones, loaded));
	if (is_over(r))
		return err_pass(r);
	if (r != -EINVAL) { /* the file is unreadable: reported at its key */
		zone_errors->len = before;
		conf_fault(plan->conf, &zone->file, "%s cannot be read: %s", zone->file,
			   err_text(r));
	}
	return 0;
}

/* gtm_conf_check() has already reported why a zone is not loadable. */
static bool is_loadable(const struct gtm_zone_conf *zone)
{
	uint8_t apex[ZONE_MAX_NAME], wire[ZONE_MAX_NAME];
	size_t apex_len = zone->name ? zone_name_from_text(zone->name, apex) : 0;
	bool right = apex_len && zone->file && (!zone->dnssec.set || zone->dnssec.keys);

	for (size_t i = 0; right && i < zone->n_steer; i++) {
		const char *name = zone->steer[i].name;
		size_t len = name ? zone_name_from_text(name, wire) : 0;

		right = len && wire_is_below(span_of(wire, len), span_of(apex, apex_len));
	}
	return right;
}

static int load_zones(struct gtm_plan *plan, const struct gtm_plan_served *served,
		      struct buf *zone_errors)
{
	int r = zone_set_new(&plan->zones);

	for (size_t i = 0; r == 0 && i < plan->gtm->dns.n_zones; i++) {
		const struct gtm_zone_conf *zone = &plan->gtm->dns.zones[i];
		if (is_loadable(zone))
			r = load_zone(plan, i, served, zone_errors);
		if (r == -EEXIST)
			conf_fault(plan->conf, &zone->name,
				   "zone \"%s\" is defined twice: remove one", zone->name);
		if (r == -EEXIST)
			r = 0;
	}
	return err_pass(r);
}

/* ---- compiling ---- */

static struct span said(struct conf *conf, const char *const *value)
{
	struct span text = *value ? span_str(*value) : SPAN_NONE;

	if (text.len > MAX_SAID_BYTES)
		conf_fault(conf, value, "expected at most %d bytes, found %zu", MAX_SAID_BYTES,
			   text.len);
	return text;
}

static int read_secrets(struct conf *conf, const char *const *path,
			struct cookie_secrets *ret_secrets)
{
	struct buf text;

	buf_init(&text, MAX_SECRETS_BYTES);
	int r = small_file_check_private(*path);
	if (r == 0)
		r = small_file_read(*path, &text);
	if (r == -EPERM)
		conf_fault(conf, path, "%s: " SMALL_FILE_NOT_PRIVATE, *path);
	else if (r < 0 && r != -ENOMEM)
		conf_fault(conf, path, "%s cannot be read: %s", *path, err_text(r));
	else if (r == 0 && !cookie_secrets_read(buf_span(&text), ret_secrets))
		conf_fault(conf, path, "%s: expected 1 to %d lines of %d hexadecimal digits", *path,
			   COOKIE_MAX_SECRETS, 2 * SIPHASH_KEY_BYTES);
	crypto_wipe(text.at, text.len);
	buf_fini(&text);
	return r == -ENOMEM ? err_pass(r) : 0;
}

/* Borrows from the configuration, and adds problems to conf's errors. Errors: -ENOMEM, -EIO. */
static int gtm_self_read(struct conf *conf, const struct gtm_dns_conf *dns,
			 struct server_self *ret_self)
{
	ret_self->nsid = said(conf, &dns->nsid);
	ret_self->identity = said(conf, &dns->identity);
	ret_self->version = said(conf, &dns->version);
	if (!dns->cookie_secrets)
		return cookie_secrets_now() ? 0 : err_new(-EIO);
	return err_pass(read_secrets(conf, &dns->cookie_secrets, &ret_self->cookies));
}

static int load_certificate(struct gtm_plan *plan)
{
	enum { TLS_1_2 = 0x0303, TLS_1_3 = 0x0304, ERROR_TEXT = 256 };
	const struct gtm_tls_conf *tls = &plan->gtm->dns.tls;
	const struct tls_server_conf conf = {
		.certificate_file = tls->certificate,
		.key_file = tls->key,
		.min_version = TLS_1_2,
		.max_version = TLS_1_3,
	};
	char text[ERROR_TEXT];

	if (!tls->certificate)
		return 0;
	int r = tls_server_new(&conf, &plan->tls, text);
	if (r < 0 && r != -ENOMEM) {
		conf_fault(plan->conf, &tls->certificate, "%s", text);
		return 0;
	}
	return err_pass(r);
}

static int fill(struct gtm_plan *plan, const struct gtm_plan_served *served,
		struct buf *zone_errors)
{
	gtm_conf_check(plan->conf, plan->gtm);
	int r = gtm_self_read(plan->conf, &plan->gtm->dns, &plan->self);
	if (r == 0)
		r = load_certificate(plan);
	if (r == 0)
		r = gtm_transfers_read(plan->conf, &plan->gtm->dns, &plan->transfers);
	if (r == 0)
		r = load_zones(plan, served, zone_errors);
	if (r < 0 || conf_n_errors(plan->conf) || zone_errors->len)
		return err_pass(r);
	gtm_acme_check(plan->conf, &plan->gtm->dns, plan->zones);
	zone_checks_run(plan, served);
	signed_zones_check(plan, served);
	r = gtm_steering_read(plan->conf, plan->gtm, &plan->steering);
	if (r == 0 && served->has_geography && plan->gtm->geography.database &&
	    plan->gtm->n_regions && !plan->steering.geo)
		conf_fault(plan->conf, &plan->gtm->geography.database,
			   "%s cannot be used, so clients could no longer be located: replace it "
			   "with a valid database",
			   plan->gtm->geography.database);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = conf_warnings_add(plan->conf, plan->gtm, &plan->steering);
	if (r == 0)
		r = open_book(plan);
	if (r == 0 && plan->gtm->dns.response_limit.set)
		r = response_limit_new(&plan->gtm->dns.response_limit, &plan->limit);
	return err_pass(r);
}

int gtm_plan_read(const char *path, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan)
{
	struct conf *conf;
	void *root;
	int r = conf_read_file(path, &gtm_section, &conf, &root);

	return r < 0 ? err_pass(r) : gtm_plan_make(conf, served, errors, ret_plan);
}

int gtm_plan_make(struct conf *conf, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan)
{
	static const struct gtm_plan_served nothing;
	struct gtm_plan *plan = calloc(1, sizeof(*plan));
	struct buf zone_errors;

	if (!plan) {
		conf_free(conf);
		return err_new(-ENOMEM);
	}
	snapshot_init(&plan->snapshot, plan_free);
	buf_init(&zone_errors, MAX_ERROR_BYTES);
	buf_init(&plan->included, SIZE_MAX);
	plan->conf = conf;
	plan->gtm = conf_root(conf);
	int r = fill(plan, served ? served : &nothing, &zone_errors);
	if (r == 0)
		conf_print_warnings(plan->conf, errors);
	if (r == 0 && (conf_n_errors(plan->conf) || zone_errors.len)) {
		buf_add(errors, buf_span(&zone_errors));
		if (conf_n_errors(plan->conf))
			conf_print_errors(plan->conf, errors);
		if (served && served->ret_included)
			buf_add(served->ret_included, buf_span(&plan->included));
		r = GTM_PLAN_WRONG;
	}
	buf_fini(&zone_errors);
	if (r != 0) {
		gtm_plan_unref(plan);
		return r < 0 ? err_pass(r) : r;
	}
	*ret_plan = plan;
	return GTM_PLAN_MADE;
}

/* ---- worker configuration ---- */

static void world_free(struct snapshot *snapshot)
{
	struct gtm_world *world = CONTAINER_OF(snapshot, struct gtm_world, snapshot);

	if (world->steer)
		snapshot_unref(steer_table_snapshot(world->steer));
	snapshot_unref(zone_set_snapshot(world->zones));
	overlay_unref(world->overlay);
	gtm_plan_unref(world->plan);
	free(world);
}

int gtm_world_new(struct gtm_plan *plan, struct course *course, const struct gtm_world *before,
		  struct gtm_world **ret_world)
{
	struct gtm_world *world = calloc(1, sizeof(*world));

	if (!world)
		return err_new(-ENOMEM);
	snapshot_init(&world->snapshot, world_free);
	world->plan = gtm_plan_ref(plan);
	world->zones = zone_set_of(snapshot_ref(zone_set_snapshot(plan->zones)));
	int r = steer_table_new(course, before ? before->steer : NULL, &world->steer);
	if (r == 0)
		r = gtm_seal(&(struct gtm_seal){ plan, world->zones, plan->book }, world->steer);
	if (r < 0) {
		gtm_world_unref(world);
		return err_pass(r);
	}
	*ret_world = world;
	return 0;
}

void gtm_world_unref(struct gtm_world *world)
{
	if (world)
		snapshot_unref(&world->snapshot);
}
