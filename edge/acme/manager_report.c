/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_report: ACME metrics, log events and JSON. A failure is counted on the edge where it
 * occurs. Every edge that serves an overdue certificate reports it, even if no order was attempted.
 */
#include "edge/acme/manager_priv.h"
#include "edge/acme/objects.h"

enum { COMPLAIN_MS = 3600 * 1000, LABELS_BYTES = 256 };
enum { METRIC_FAILURES, METRIC_FAILING, METRIC_OVERDUE, N_METRICS };

/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_FAILURES] = { "meridian_acme_failures_total", METRIC_COUNTER, "Counts this edge's failed ACME orders, and its failed attempts to fetch the certificate from another edge." },
	[METRIC_FAILING]  = { "meridian_acme_failing",        METRIC_GAUGE,   "Is 1 after an ACME order fails on any edge, or after this edge fails to fetch the certificate. It returns to 0 when this edge has a new certificate." },
	[METRIC_OVERDUE]  = { "meridian_acme_overdue",        METRIC_GAUGE,   "Is 1 while an ACME certificate is missing or has less than a quarter of its lifetime left, otherwise 0." },
};
/* clang-format on */

int keeper_report_open(struct charge *charge)
{
	CLEANUP(buf_fini) struct buf labels;

	buf_init(&labels, LABELS_BYTES);
	metric_label(&labels, "name", charge->holding.wanted->name);
	if (!buf_text(&labels))
		return err_new(-ENOMEM);
	return err_pass(
		metric_block_new(metric_defs, N_METRICS, buf_text(&labels), &charge->metrics));
}

void keeper_report_failure(const struct acme_keeper *keeper, struct charge *charge, const char *why,
			   int64_t pause_s)
{
	holding_set_problem(&charge->holding, "%s: %s", keeper->setup.node, why);
	metric_add(charge->metrics, METRIC_FAILURES, 1);
	LOG_WARN("acme.failed", kv_charge(charge), kv_str("reason", why),
		 kv_int("retry_in_s", pause_s));
}

struct census {
	int n_others;        /* excluding local members */
	int n_alike;         /* those that have this edge's version */
	const char *orderer; /* NULL: no edge is ordering */
	const char *problem; /* NULL: none */
};

static struct census census_of(const struct acme_keeper *keeper, const struct charge *charge)
{
	const struct acme_circle circle = keeper_circle(keeper, charge);
	const struct acme_standing *own = &charge->holding.standing, *peer = NULL;
	struct census census = { .orderer = own->is_ordering ? keeper->setup.node : NULL,
				 .problem = own->problem[0] ? own->problem : NULL };

	while ((peer = acme_circle_next(&circle, peer))) {
		census.n_others += peer->member->post != POST_WARD;
		census.n_alike += peer->edition == own->edition;
		if (peer->is_ordering)
			census.orderer = peer->member->name;
	}
	if (keeper_is_ward(keeper) && census.n_others == 0)
		census.problem = "no gateway of this region serves the certificate: configure it "
				 "on all edges of the region";
	return census;
}

static bool is_overdue(const struct acme_keeper *keeper, const struct holding *holding)
{
	return keeper_wall_s(keeper) >= acme_overdue_at_s(holding->validity);
}

static bool is_failing(const struct holding *holding)
{
	return holding->standing.n_failures || holding->problem[0];
}

static const char *state_of(const struct acme_keeper *keeper, const struct holding *holding,
			    const struct census *census)
{
	if (holding->standing.edition == 0)
		return holding->validity.until_s ? "expired" : "missing";
	if (is_overdue(keeper, holding))
		return "overdue";
	return is_failing(holding) || census->problem ? "failing" : "valid";
}

void keeper_report(const struct acme_keeper *keeper, struct charge *charge)
{
	const struct holding *holding = &charge->holding;

	metric_set(charge->metrics, METRIC_FAILING, is_failing(holding));
	metric_set(charge->metrics, METRIC_OVERDUE, is_overdue(keeper, holding));
	if (!is_overdue(keeper, holding) || mono_before(keeper_now(keeper), charge->complain_at))
		return;
	const struct census census = census_of(keeper, charge);
	charge->complain_at = mono_add_ms(keeper_now(keeper), COMPLAIN_MS);
	LOG_ERROR("acme.overdue", kv_charge(charge),
		  kv_str("state", state_of(keeper, holding, &census)),
		  kv_int("expires_in_s", MAX(holding->validity.until_s - keeper_wall_s(keeper), 0)),
		  kv_str("reason", census.problem ? census.problem : "no order has finished"));
}

/* Returns NULL if the CA has not suggested a window. */
static json_t *window_json(const struct charge_renewal *renewal)
{
	if (!renewal->window.start_s)
		return NULL;
	return json_pack("{s:I, s:I, s:s?}", "start", (json_int_t)renewal->window.start_s, "end",
			 (json_int_t)renewal->window.end_s, "explanation_url",
			 renewal->explanation_url[0] ? renewal->explanation_url : NULL);
}

static json_t *charge_json(const struct acme_keeper *keeper, const struct charge *charge)
{
	const struct holding *holding = &charge->holding;
	const struct acme_standing *own = &holding->standing;
	const struct census census = census_of(keeper, charge);
	json_t *hosts = json_array();

	for (size_t i = 0; i < holding->wanted->n_hosts; i++)
		json_array_append_new(hosts, json_string(holding->wanted->hosts[i]));
	/* clang-format off */
	return json_pack("{s:s, s:o, s:s, s:s, s:I, s:I, s:i, s:i, s:s?, s:i, s:s?, s:s?, s:o?}",
			 "name", holding->wanted->name,
			 "hosts", hosts,
			 "challenge", acme_kind_name((enum acme_kind)holding->wanted->challenge),
			 "state", state_of(keeper, holding, &census),
			 "expires_at", (json_int_t)holding->validity.until_s,
			 "next_order_at", (json_int_t)keeper_next_order_at_s(keeper, charge),
			 "edges", census.n_others + 1,
			 "edges_with_it", own->edition ? census.n_alike + 1 : 0,
			 "ordering", census.orderer,
			 "failures", (int)own->n_failures,
			 "problem", census.problem,
			 "profile", holding->wanted->profile,
			 "renewal_window", window_json(&charge->renewal));
	/* clang-format on */
}

json_t *acme_keeper_json(const struct acme_keeper *keeper)
{
	json_t *all = json_array();

	for (size_t i = 0; i < keeper->n_charges; i++)
		json_array_append_new(all, charge_json(keeper, keeper->charges[i]));
	return all;
}
