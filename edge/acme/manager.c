/* SPDX-License-Identifier: Apache-2.0
 *
 * manager: a timer polls the gossiped state, the order and each certificate several times a second.
 * Nothing is urgent, so no event needs to wake the manager.
 */
#include "edge/acme/ca_json_parse.h"
#include "edge/acme/manager_priv.h"

enum {
	TICK_MS = 250,
	GRACE_MS = 120000, /* until a newly configured certificate is reported missing */
};

struct acme_cert *manager_find(const struct acme_manager *mgr, uint64_t id)
{
	for (size_t i = 0; i < mgr->n_certs; i++) {
		if (mgr->certs[i]->state.spec->id == id)
			return mgr->certs[i];
	}
	return NULL;
}

bool manager_has_waited(const struct acme_manager *mgr, mono_t *since, int64_t wait_ms)
{
	*since = mono_min(*since, manager_now(mgr));
	return mono_diff_ms(manager_now(mgr), *since) >= wait_ms;
}

bool manager_install(struct acme_manager *mgr, struct acme_cert *cert, struct span bundle,
		     int64_t version, char *reterr)
{
	int64_t age_s = (version - cert->state.status.version) / MS_PER_S;

	if (!cert_state_install(&cert->state, bundle, version, mgr->conf->roots,
				manager_wall_s(mgr), reterr))
		return false;
	manager_renewal_reset(mgr, cert, age_s);
	cert->n_misses = 0;
	cert->fetch_at = cert->warn_at = MONO_ZERO;
	cert->elected_at = MONO_NEVER;
	mgr->has_new_files = true;
	return true;
}

static void on_acme_tick(void *arg)
{
	struct acme_manager *mgr = OBJ_CAST(struct acme_manager, arg, ACME_MANAGER_KIND);

	manager_read_view(mgr);
	if (mgr->ordering.cert)
		manager_order_poll(mgr);
	for (size_t i = 0; i < mgr->n_certs; i++) {
		acme_cert_tick(mgr, mgr->certs[i]);
		manager_report(mgr, mgr->certs[i]);
	}
	manager_renewal_poll(mgr);
	if (mgr->has_new_files)
		mgr->setup.on_files(mgr->setup.arg);
	mgr->has_new_files = false;
	manager_publish(mgr);
	if (mgr->n_certs)
		loop_timer_set(&mgr->tick, mono_add_ms(manager_now(mgr), TICK_MS));
}

void acme_manager_restore(struct acme_manager *mgr)
{
	for (size_t i = 0; i < mgr->n_certs; i++)
		cert_state_restore(&mgr->certs[i]->state);
}

/* ---- configuration ---- */

static void acme_cert_free(struct acme_manager *mgr, struct acme_cert *cert)
{
	if (mgr->ordering.cert == cert)
		manager_order_stop(mgr);
	if (mgr->fetching.cert == cert)
		manager_fetch_stop(mgr);
	cert_state_fini(&cert->state);
	metric_block_free(cert->metrics);
	free(cert);
}

static void acme_certs_free(struct acme_manager *mgr)
{
	manager_renewal_stop(mgr); /* it borrows a certificate and the configuration */
	while (mgr->n_certs)
		acme_cert_free(mgr, mgr->certs[--mgr->n_certs]);
}

/* Removes the matching certificate from the list, or creates one. Returns NULL without memory. */
static struct acme_cert *acme_cert_reuse_or_new(struct acme_manager *mgr,
						const struct acme_certificate_conf *spec)
{
	struct acme_cert *cert;

	for (size_t i = 0; i < mgr->n_certs; i++) {
		cert = mgr->certs[i];
		if (cert->state.spec->id != spec->id ||
		    strcmp(cert->state.spec->file, spec->file) != 0)
			continue;
		mgr->certs[i] = mgr->certs[--mgr->n_certs];
		cert->state.spec = spec;
		/* The reload may have fixed the failure. */
		cert->fetch_at = cert->install_at = MONO_ZERO;
		return cert;
	}
	cert = calloc(1, sizeof(*cert));
	if (!cert)
		return NULL;
	cert_state_init(&cert->state, spec);
	cert->elected_at = MONO_NEVER;
	cert->warn_at = mono_add_ms(manager_now(mgr), GRACE_MS);
	if (cert->state.bundle.cap == 0 || manager_metrics_new(cert) < 0)
		acme_cert_free(mgr, TAKE(cert));
	return cert;
}

void acme_manager_set(struct acme_manager *mgr, const struct acme_conf *conf,
		      struct snapshot *owner)
{
	struct acme_cert *certs[ACME_MAX_CERTIFICATES] = { 0 };
	size_t n = 0;

	MUST(mgr->kind == ACME_MANAGER_KIND && conf->n_certificates <= ARRAY_LEN(certs));
	for (size_t i = 0; i < conf->n_certificates; i++) {
		certs[n] = acme_cert_reuse_or_new(mgr, &conf->certificates[i]);
		if (certs[n])
			n++;
		else
			LOG_ERROR("acme.unkept", kv_str("name", conf->certificates[i].name),
				  kv_err(-ENOMEM),
				  kv_str("then", "it is not renewed until the next reload"));
	}
	acme_certs_free(mgr);
	memcpy(mgr->certs, certs, sizeof(certs));
	mgr->n_certs = n;
	snapshot_ref(owner);
	snapshot_unref(mgr->owner);
	mgr->owner = owner;
	mgr->conf = conf;
	loop_timer_set(&mgr->tick, manager_now(mgr));
}

int acme_manager_new(const struct acme_manager_setup *setup, struct acme_manager **ret_mgr)
{
	struct acme_manager *mgr = OBJ_NEW(struct acme_manager, ACME_MANAGER_KIND);

	if (!mgr)
		return err_new(-ENOMEM);
	mgr->setup = *setup;
	rng_seed_os(&mgr->rng);
	loop_timer_init(&mgr->tick, setup->loop, on_acme_tick, mgr);
	int r = x25519_generate(mgr->private_key, mgr->public_key);
	if (r < 0) {
		acme_manager_free(mgr);
		return err_pass(r);
	}
	*ret_mgr = mgr;
	return 0;
}

void acme_manager_free(struct acme_manager *mgr)
{
	if (!mgr)
		return;
	loop_timer_stop(&mgr->tick);
	acme_certs_free(mgr);
	acme_ca_clear_failure();
	acme_registry_fini(&mgr->registry);
	snapshot_unref(mgr->owner);
	crypto_wipe(mgr->private_key, sizeof(mgr->private_key));
	OBJ_FREE(mgr);
}
