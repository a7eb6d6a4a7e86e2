/* SPDX-License-Identifier: Apache-2.0
 *
 * manager: a timer polls the gossiped state, the order and each certificate several times a second.
 * Nothing is urgent, so no event needs to wake the manager.
 */
#include "edge/acme/manager_priv.h"
#include "edge/acme/objects.h"

enum {
	ROUND_MS = 250,
	LONELY_MS = 120000,  /* extra wait of an edge without peers, which may have a certificate */
	GRACE_MS = 120000,   /* until a newly configured certificate is reported missing */
	STANDBY_SETTLES = 6, /* times acme.settle for each edge that is ahead in the queue */
};

struct charge *keeper_find(const struct acme_keeper *keeper, uint64_t id)
{
	for (size_t i = 0; i < keeper->n_charges; i++) {
		if (keeper->charges[i]->holding.wanted->id == id)
			return keeper->charges[i];
	}
	return NULL;
}

bool keeper_has_lasted(const struct acme_keeper *keeper, mono_t *since, int64_t wait_ms)
{
	*since = mono_min(*since, keeper_now(keeper));
	return mono_diff_ms(keeper_now(keeper), *since) >= wait_ms;
}

bool keeper_take(struct acme_keeper *keeper, struct charge *charge, struct span bundle,
		 int64_t edition, char *reterr)
{
	int64_t age_s = (edition - charge->holding.standing.edition) / MS_PER_S;

	if (!holding_take(&charge->holding, bundle, edition, keeper->conf->roots,
			  keeper_wall_s(keeper), reterr))
		return false;
	keeper_renewal_reset(keeper, charge, age_s);
	charge->n_misses = 0;
	charge->fetch_at = charge->complain_at = MONO_ZERO;
	charge->turn_since = MONO_NEVER;
	keeper->has_new_files = true;
	return true;
}

static bool hears_others(const struct view *view)
{
	for (size_t i = 0; view && !view->is_deaf && i < view->n_members; i++) {
		if (member_is_known_live(&view->members[i]) &&
		    !member_id_equal(&view->members[i].id, &view->self))
			return true;
	}
	return false;
}

/* Tests whether gossip that would prevent an order has had time to arrive. */
static bool has_settled(struct acme_keeper *keeper, struct charge *charge, int position)
{
	int64_t wait_ms = keeper->conf->settle_ms * (1 + STANDBY_SETTLES * position) +
			  (keeper->hears_others ? 0 : LONELY_MS);

	return !keeper->setup.cluster || keeper_has_lasted(keeper, &charge->turn_since, wait_ms);
}

static void standing_update(struct holding *holding, const struct acme_circle *circle)
{
	struct acme_standing *own = &holding->standing;

	if (circle->now_s > holding->validity.until_s)
		own->edition = 0;
	const struct acme_standing *wiser = acme_circle_wiser(circle, own);
	own->retry_at_s =
		MIN(wiser ? wiser->retry_at_s : own->retry_at_s, circle->now_s + ACME_MAX_WAIT_S);
	if (!wiser)
		return;
	own->n_failures = wiser->n_failures;
	holding_set_problem(holding, "%s", wiser->problem);
	holding_save(holding, own);
}

/* As acme_circle_position(); -1: this edge does not order now. Only the first edge in the queue
 * orders, except in a window from the CA: that edge may not know the window, because it cannot
 * reach the CA or runs a release without ARI. */
static int queue_position(const struct acme_keeper *keeper, const struct charge *charge)
{
	const struct acme_circle circle = keeper_circle(keeper, charge);
	const struct view *view = *keeper->setup.view;
	const struct member_id self = view ? view->self : (struct member_id){ 0 };
	const struct acme_standing *own = &charge->holding.standing;

	if (keeper_is_ward(keeper) || circle.now_s < keeper_next_order_at_s(keeper, charge))
		return -1;
	int position = acme_circle_position(&circle, &self, own);
	bool is_in_window = charge->renewal.window.start_s && own->edition && own->n_failures == 0;
	return position == 0 || is_in_window ? position : -1;
}

static void charge_tend(struct acme_keeper *keeper, struct charge *charge)
{
	const struct acme_circle circle = keeper_circle(keeper, charge);
	struct holding *holding = &charge->holding;

	if (holding->standing.is_ordering)
		return;
	standing_update(holding, &circle);
	int position = keeper_fetch(keeper, charge) ? -1 : queue_position(keeper, charge);
	if (position < 0)
		charge->turn_since = MONO_NEVER;
	else if (has_settled(keeper, charge, position) && !keeper->ordering.charge)
		keeper_order_start(keeper, charge);
}

static void view_read(struct acme_keeper *keeper)
{
	struct view *view = *keeper->setup.view;

	if (view)
		acme_board_read(&keeper->board, view);
	if (hears_others(view) == keeper->hears_others)
		return;
	keeper->hears_others = !keeper->hears_others;
	for (size_t i = 0; i < keeper->n_charges; i++)
		keeper->charges[i]->turn_since = MONO_NEVER;
}

static void on_round(void *arg)
{
	struct acme_keeper *keeper = OBJ_CAST(struct acme_keeper, arg, ACME_KEEPER_KIND);

	view_read(keeper);
	if (keeper->ordering.charge)
		keeper_order_tend(keeper);
	for (size_t i = 0; i < keeper->n_charges; i++) {
		charge_tend(keeper, keeper->charges[i]);
		keeper_report(keeper, keeper->charges[i]);
	}
	keeper_renewal_poll(keeper);
	if (keeper->has_new_files)
		keeper->setup.on_files(keeper->setup.arg);
	keeper->has_new_files = false;
	keeper_tell(keeper);
	if (keeper->n_charges)
		loop_timer_set(&keeper->round, mono_add_ms(keeper_now(keeper), ROUND_MS));
}

void acme_keeper_mend(struct acme_keeper *keeper)
{
	for (size_t i = 0; i < keeper->n_charges; i++)
		holding_mend(&keeper->charges[i]->holding);
}

/* ---- configuration ---- */

static void charge_free(struct acme_keeper *keeper, struct charge *charge)
{
	if (keeper->ordering.charge == charge)
		keeper_order_stop(keeper);
	if (keeper->fetching.charge == charge)
		keeper_fetch_stop(keeper);
	holding_fini(&charge->holding);
	metric_block_free(charge->metrics);
	free(charge);
}

static void charges_free(struct acme_keeper *keeper)
{
	keeper_renewal_stop(keeper); /* it borrows a certificate and the configuration */
	while (keeper->n_charges)
		charge_free(keeper, keeper->charges[--keeper->n_charges]);
}

/* Removes the matching certificate from the list, or creates one. Returns NULL without memory. */
static struct charge *charge_take(struct acme_keeper *keeper,
				  const struct acme_certificate_conf *wanted)
{
	struct charge *charge;

	for (size_t i = 0; i < keeper->n_charges; i++) {
		charge = keeper->charges[i];
		if (charge->holding.wanted->id != wanted->id ||
		    strcmp(charge->holding.wanted->file, wanted->file) != 0)
			continue;
		keeper->charges[i] = keeper->charges[--keeper->n_charges];
		charge->holding.wanted = wanted;
		charge->fetch_at = MONO_ZERO; /* the reload may have fixed the failure */
		return charge;
	}
	charge = calloc(1, sizeof(*charge));
	if (!charge)
		return NULL;
	holding_init(&charge->holding, wanted);
	charge->turn_since = MONO_NEVER;
	charge->complain_at = mono_add_ms(keeper_now(keeper), GRACE_MS);
	if (charge->holding.bundle.cap == 0 || keeper_report_open(charge) < 0)
		charge_free(keeper, TAKE(charge));
	return charge;
}

void acme_keeper_set(struct acme_keeper *keeper, const struct acme_conf *conf,
		     struct snapshot *owner)
{
	struct charge *charges[ACME_MAX_CERTIFICATES] = { 0 };
	size_t n = 0;

	MUST(keeper->kind == ACME_KEEPER_KIND && conf->n_certificates <= ARRAY_LEN(charges));
	for (size_t i = 0; i < conf->n_certificates; i++) {
		charges[n] = charge_take(keeper, &conf->certificates[i]);
		if (charges[n])
			n++;
		else
			LOG_ERROR("acme.unkept", kv_str("name", conf->certificates[i].name),
				  kv_err(-ENOMEM),
				  kv_str("then", "it is not renewed until the next reload"));
	}
	charges_free(keeper);
	memcpy(keeper->charges, charges, sizeof(charges));
	keeper->n_charges = n;
	snapshot_ref(owner);
	snapshot_unref(keeper->owner);
	keeper->owner = owner;
	keeper->conf = conf;
	loop_timer_set(&keeper->round, keeper_now(keeper));
}

int acme_keeper_new(const struct acme_keeper_setup *setup, struct acme_keeper **ret_keeper)
{
	struct acme_keeper *keeper = OBJ_NEW(struct acme_keeper, ACME_KEEPER_KIND);

	if (!keeper)
		return err_new(-ENOMEM);
	keeper->setup = *setup;
	rng_seed_os(&keeper->rng);
	loop_timer_init(&keeper->round, setup->loop, on_round, keeper);
	int r = exchange_generate(keeper->key, keeper->lock);
	if (r < 0) {
		acme_keeper_free(keeper);
		return err_pass(r);
	}
	*ret_keeper = keeper;
	return 0;
}

void acme_keeper_free(struct acme_keeper *keeper)
{
	if (!keeper)
		return;
	loop_timer_stop(&keeper->round);
	charges_free(keeper);
	acme_board_fini(&keeper->board);
	snapshot_unref(keeper->owner);
	crypto_wipe(keeper->key, sizeof(keeper->key));
	OBJ_FREE(keeper);
}
