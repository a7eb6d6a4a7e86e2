/* SPDX-License-Identifier: Apache-2.0
 *
 * ejection: only edges with failures have state, so one small array serves all services.
 */
#include "gtm/policy/ejection.h"

#include <math.h>
#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/policy/failover_failback.h"

enum { AWAIT_EJECTION_MS = 15 * MS_PER_S };
#define BROKEN_RATIO 0.5 /* such an edge is no standard for its neighbours */

/* ---- the table ---- */

struct ejection *ejection_find(struct ejections *ejections, size_t service, uint64_t edge,
			       bool may_add)
{
	for (size_t i = 0; i < ejections->n; i++) {
		if (ejections->all[i].service == service && ejections->all[i].edge == edge)
			return &ejections->all[i];
	}
	if (!may_add || ejections->n == MAX_EJECTIONS)
		return NULL;
	ejections->all[ejections->n] =
		(struct ejection){ .edge = edge, .service = service, .region = NO_REGION };
	return &ejections->all[ejections->n++];
}

static void remove_ejection(struct ejections *ejections, size_t at)
{
	ejections->n--;
	memmove(&ejections->all[at], &ejections->all[ejections->n], sizeof(*ejections->all));
}

void ejection_drop_unknown(struct ejections *ejections)
{
	for (size_t i = ejections->n; i-- > 0;) {
		if (ejections->all[i].region == NO_REGION)
			remove_ejection(ejections, i);
	}
}

void ejection_inherit(struct ejections *to, const struct steer_conf *conf,
		      const struct ejections *from, const struct steer_conf *from_conf)
{
	for (size_t i = 0; i < from->n; i++) {
		size_t service =
			steer_conf_service(conf, from_conf->services[from->all[i].service].name);

		if (service == conf->n_services)
			continue;
		to->all[to->n] = from->all[i];
		to->all[to->n].service = service;
		to->all[to->n++].region = NO_REGION;
	}
}

size_t ejection_list(const struct ejections *ejections, struct ejected_edge out[MAX_EJECTIONS])
{
	size_t n = 0;

	for (size_t i = 0; i < ejections->n; i++) {
		const struct ejection *ejection = &ejections->all[i];

		if (!ejection->limit.shed_permille || ejection->region == NO_REGION)
			continue;
		out[n].edge = ejection->edge;
		out[n].service = ejection->service;
		out[n].region = ejection->region;
		out[n].shed_permille = ejection->limit.shed_permille;
		out[n].evidence = ejection->limit.evidence;
		memcpy(out[n++].name, ejection->name, sizeof(ejection->name));
	}
	return n;
}

/* ---- the edges of one site ---- */

static int compare_edge_number(const void *key, const void *edge)
{
	uint64_t x = *(const uint64_t *)key,
		 y = member_id_number(&(*(const struct view_member *const *)edge)->id);

	return (x > y) - (x < y);
}

static const struct view_member *find_edge(const struct edge_set *edges, uint64_t number)
{
	const struct view_member *const *edge =
		edges->n ? bsearch(&number, edges->edges, edges->n,
				   sizeof(const struct view_member *), compare_edge_number)
			 : NULL;

	return edge ? *edge : NULL;
}

bool ejection_is_needless(const struct edge_set *edges, const char *service_name, uint64_t number)
{
	const struct view_member *edge = find_edge(edges, number);
	const struct view_service *service = edge ? view_service_by_name(edge, service_name) : NULL;

	return service && !signals_serves(edge, service);
}

/* NULL: the edge is not in this region, or gets no clients anyway. */
static const struct view_member *find_serving_edge(const struct ejection_site *site,
						   uint64_t number)
{
	const struct view_member *edge = site->max_ejected ? find_edge(site->edges, number) : NULL;
	const struct view_service *service =
		edge ? view_service_by_name(edge, site->service_name) : NULL;

	return service && signals_serves(edge, service) ? edge : NULL;
}

/* DNS cannot take clients from one of the edges that share an address. */
static bool has_own_addresses(const struct edge_set *edges, const struct view_member *edge)
{
	for (size_t i = 0; i < edges->n; i++) {
		const struct view_member *other = edges->edges[i];

		for (size_t k = 0; other != edge && member_is_live(other->state) &&
				   k < other->n_addresses * edge->n_addresses;
		     k++) {
			if (addr_ip_eq(&other->addresses[k / edge->n_addresses],
				       &edge->addresses[k % edge->n_addresses]))
				return false;
		}
	}
	return true;
}

/* Release 0.1.0 reports no failures, and would look healthy. A large region has only its total. */
static bool neighbours_report(const struct edge_set *edges, const struct view_member *edge)
{
	for (size_t i = 0; i < edges->n; i++) {
		const struct view_member *other = edges->edges[i];

		if (other != edge && member_is_live(other->state) && !other->draining &&
		    !other->load_is_share && (!other->errors || other->errors->is_truncated))
			return false;
	}
	return true;
}

static bool is_ejectable(const struct ejection_site *site, uint64_t number)
{
	const struct view_member *edge = find_serving_edge(site, number);

	return edge && has_own_addresses(site->edges, edge) && neighbours_report(site->edges, edge);
}

static void track_failing_edges(struct ejections *ejections, const struct ejection_site *site)
{
	for (size_t i = 0; i < site->report->n_rows; i++) {
		const struct error_counts *row = &site->report->rows[i];

		if (100.0 * row->all.failures >
			    (double)row->all.requests * site->input.conf->threshold_pct &&
		    find_serving_edge(site, row->edge))
			(void)ejection_find(ejections, site->service, row->edge, true);
	}
}

static void measure_edge(struct ejection *ejection, const struct ejection_site *site,
			 const struct view_member *edge)
{
	const struct error_counts *counts = NULL;
	double load_rps = view_service_load(edge, view_service_by_name(edge, site->service_name));

	if (ejection->region == NO_REGION) {
		ejection->region = site->region;
		snprintf(ejection->name, sizeof(ejection->name), "%s", edge->name);
		snprintf(ejection->rescue_name, sizeof(ejection->rescue_name),
			 RESCUE_EJECTED_PREFIX "%s", ejection->edge, site->service_name);
	}
	for (size_t i = 0; i < site->report->n_rows; i++)
		counts = site->report->rows[i].edge == ejection->edge ? &site->report->rows[i]
								      : counts;
	if (edge->load_is_share)
		load_rps *= 1 - ejection->limit.shed_permille / (double)ALL_PERMILLE;
	error_rate_update(&ejection->rate, site->input.conf, counts,
			  counts ? counts->load_rps : load_rps, site->input.elapsed_ms);
}

static bool ejection_is_over(const struct ejection *ejection, mono_t now)
{
	return !ejection->limit.shed_permille && ejection->rate.score <= 0 &&
	       !(ejection->limit.futile.n && mono_before(now, ejection->limit.futile.retry_at));
}

struct site_ejections {
	size_t n;
	struct ejection *all[MAX_EJECTIONS];
};

/* If too few other edges are left, an ejected edge returns, and the region is judged as a whole. */
static void measure_edges(struct ejections *ejections, const struct ejection_site *site,
			  struct site_ejections *ret_own)
{
	unsigned n_ejected = 0;

	ret_own->n = 0;
	for (size_t i = 0; i < ejections->n;) {
		struct ejection *ejection = &ejections->all[i++];

		if (ejection->service != site->service)
			continue;
		const struct view_member *edge = find_serving_edge(site, ejection->edge);
		if (edge)
			measure_edge(ejection, site, edge);
		if (ejection->region != site->region)
			continue;
		if (!edge || ejection_is_over(ejection, site->input.now) ||
		    (ejection->limit.shed_permille && ++n_ejected > site->max_ejected))
			remove_ejection(ejections, --i);
		else
			ret_own->all[ret_own->n++] = ejection;
	}
}

/* ---- comparing them ---- */

static bool includes_edge(const struct site_ejections *edges, uint64_t number)
{
	for (size_t i = 0; i < edges->n; i++) {
		if (edges->all[i]->edge == number)
			return true;
	}
	return false;
}

/* Sums the site's edges other than `without`. */
static struct ejection_result sum_other_edges(const struct ejection_site *site,
					      const struct site_ejections *without)
{
	struct ejection_result sum = { .load_rps = site->load_rps };

	for (size_t k = 0; k < without->n; k++) {
		const struct error_rate *rate = &without->all[k]->rate;

		sum.load_rps =
			fmax(0, sum.load_rps - (rate->counts.all.requests ? rate->counts.load_rps
									  : rate->load_rps));
	}
	for (size_t i = 0; i < site->report->n_rows; i++) {
		if (!includes_edge(without, site->report->rows[i].edge))
			error_counts_add(&sum.counts, &site->report->rows[i]);
	}
	return sum;
}

/* Selects the ejected edges, `also` if it is not NULL, and optionally those that mostly fail. */
static void select_edges(const struct site_ejections *own, const struct ejection *also,
			 bool with_broken, struct site_ejections *ret_edges)
{
	ret_edges->n = 0;
	for (size_t i = 0; i < own->n; i++) {
		struct ejection *ejection = own->all[i];

		if (ejection == also || ejection->limit.shed_permille ||
		    (with_broken && error_mean_ratio(ejection->rate.window) >= BROKEN_RATIO))
			ret_edges->all[ret_edges->n++] = ejection;
	}
}

/* Under light traffic, a neighbour may escape a shared fault or overload by chance. */
static bool fails_more_than_all(const struct ejection *ejection, const struct ejection_site *site)
{
	struct error_baseline all = *site->input.baseline;

	error_baseline_add(&all, &ejection->rate, &ejection->peers, false);
	bool is_shared = site->is_overloaded || (all.n_failing && all.n_working <= 1);

	return (!is_shared || error_mean_ratio(ejection->rate.recent) >= BROKEN_RATIO) &&
	       error_baseline_is_better(&all, &ejection->rate, false);
}

static void judge_edge(struct ejection *ejection, const struct ejection_site *site,
		       const struct site_ejections *own)
{
	struct error_baseline baseline = { .moved_networks = ejection->limit.failed_networks };
	struct error_limit_input input = site->input;
	struct site_ejections outliers;

	select_edges(own, ejection, true, &outliers);
	bool is_minority = outliers.n <= site->max_ejected;
	if (!is_minority)
		select_edges(own, ejection, false, &outliers);
	const struct ejection_result peers = sum_other_edges(site, &outliers);
	ejection->peers.is_measured = true;
	error_rate_update(&ejection->peers, input.conf, &peers.counts, peers.load_rps,
			  input.elapsed_ms);
	error_baseline_add(&baseline, &ejection->rate, &ejection->peers, false);

	bool was_in = !ejection->limit.shed_permille;
	input.rate = &ejection->rate;
	input.baseline = &baseline;
	input.may_begin &= was_in && is_minority && ejection->rate.is_failing &&
			   peers.load_rps > 0 && fails_more_than_all(ejection, site) &&
			   is_ejectable(site, ejection->edge);
	error_limit_update(&ejection->limit, &input);
	if (was_in && ejection->limit.shed_permille) { /* the region's record was this edge's */
		ejection->peers.mean_rps = site->input.rate->mean_rps;
		*site->input.rate = ejection->peers;
	}
}

/* Under light traffic, the sum of several edges raises an alarm before any one of them does. */
static bool awaits_ejection(const struct ejection_site *site, const struct site_ejections *ejected,
			    const struct ejection_result *rest)
{
	size_t n_failing = ejected->n;

	if ((site->input.rate->score <= 0 && !site->is_limited) ||
	    site->input.rate->score_ms >= AWAIT_EJECTION_MS ||
	    rest->load_rps <= rest->counts.load_rps)
		return false;
	for (size_t i = 0; i < site->report->n_rows; i++) {
		uint64_t edge = site->report->rows[i].edge;

		if (!includes_edge(ejected, edge) &&
		    (++n_failing > site->max_ejected || !is_ejectable(site, edge)))
			return false;
	}
	return n_failing > ejected->n;
}

struct ejection_result ejection_step(struct ejections *ejections, const struct ejection_site *site)
{
	struct site_ejections own, ejected;

	track_failing_edges(ejections, site);
	measure_edges(ejections, site, &own);
	for (size_t i = 0; i < own.n && !site->is_frozen; i++)
		judge_edge(own.all[i], site, &own);
	select_edges(&own, NULL, false, &ejected);

	struct ejection_result result = sum_other_edges(site, &ejected);
	result.is_pending = awaits_ejection(site, &ejected, &result);
	for (size_t i = 0; i < ejected.n; i++) {
		const struct ejection *ejection = ejected.all[i];
		uint16_t shed = ejection->limit.shed_permille;

		result.n_edges_out += shed / (double)ALL_PERMILLE;
		result.is_on_trial |= ejection->limit.is_on_trial && shed < ALL_PERMILLE;
		result.hash +=
			1 +
			(uint32_t)(hash_fixed(span_of(&shed, sizeof(shed)), ejection->edge) >> 41);
	}
	return result;
}
