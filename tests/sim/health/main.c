/* SPDX-License-Identifier: Apache-2.0
 *
 * health-sim: runs a range of seeds, and prints one line of JSON for each. run.py evaluates them.
 */
#include "cluster/model/rules.h"
#include "core/log/log.h"
#include "tests/sim/health/world.h"

const char *const scope_names[N_SCOPES] = { "none",   "edge",    "region", "host",      "route",
					    "method", "clients", "link",   "everywhere" };
const char *const symptom_names[N_SYMPTOMS] = { "5xx",    "4xx",        "grpc",       "slow",
						"hang",   "cut",        "overload",   "stopped",
						"poison", "black-hole", "loss",       "full",
						"stuck",  "mtu",        "certificate" };

static void describe_fault(const struct scenario *s, const struct fault *f)
{
	printf("fault from %+d s for %d s: scope %s, symptom %s, share %.0f%%",
	       f->start_s - s->faults->start_s, f->end_s - f->start_s, scope_names[f->scope],
	       symptom_names[f->symptom], 100 * f->share);
	if (f->region == ANY)
		printf(", in all regions");
	else
		printf(", in r%d", f->region);
	if (f->edge != ANY)
		printf(" at edge %d", f->edge);
	if (f->scope == SCOPE_CLIENTS)
		printf(", %.0f%% of the networks", 100 * f->clients);
	else if (f->scope >= SCOPE_HOST && f->scope <= SCOPE_LINK)
		printf(", %s %d", f->scope == SCOPE_LINK ? "to region" : scope_names[f->scope],
		       f->subject);
	if (f->symptom <= SYMPTOM_4XX)
		printf(", status %u", f->status);
	if (f->symptom == SYMPTOM_SLOW || f->symptom == SYMPTOM_STOPPED)
		printf(", delay %d ms, reached in %d s", f->delay_ms, f->ramp_s);
	if (f->symptom <= SYMPTOM_CUT && f->share < 1)
		printf(", %s", f->is_sticky ? "on every attempt" : "at random");
	if (f->symptom == SYMPTOM_POISON)
		printf(", %.2f rps like route %d%s %s an origin for %d ms", f->poison.rps,
		       f->subject, f->poison.has_own_path ? " at /export/ID" : "",
		       f->poison.blocks ? "block" : "crash", f->poison.down_ms);
	if (f->on_s)
		printf(", %d s on and %d s off", f->on_s, f->off_s);
	printf("%s\n", f->kills_gossip ? ", gossip too" : "");
}

static void describe_routes(const struct scenario *s)
{
	static const char *const styles[] = { "", "ID", "NAME" };

	for (int k = 0; k < s->n_routes; k++) {
		const struct route *r = &s->routes[k];

		printf("route %d: %s%s, host %d, method %d%s, %d ms, %.0f%% hits, %.1f%% 4xx, "
		       "%.2f%% "
		       "5xx; shares",
		       k, r->path, styles[r->style], r->host, (int)r->method,
		       r->is_grpc ? ", gRPC" : "", r->usual_ms, 100 * r->hits, 100 * r->errors_4xx,
		       100 * r->errors_5xx);
		for (int i = 0; i < MIN(s->n_regions, 6); i++)
			printf(" %.0f%%", 100 * s->regions[i].routes[k]);
		if (r->is_long_poll)
			printf("; %.0f%% are answered %s, and %s end the others",
			       100 * s->poll_events, s->has_prompt_events ? "at once" : "early",
			       s->clients_end_polls ? "clients" : "origins");
		printf("\n");
	}
}

static void describe_scenario(const struct scenario *s)
{
	static const char *const events[] = { "", "r0's edges restart", "r0's edges reload",
					      "the GTMs restart", "the GTMs reload" };
	static const char *const probes[] = { "none", "/health", "route 0" };
	const struct scanner *scanner = &s->scanner;

	printf("TTL %d s, rescue %s, HTTP probe %s, client timeout %d ms, GTMs in", s->ttl_s,
	       s->has_rescue ? "on" : "off", probes[s->probe], s->client_timeout_ms);
	for (int i = 0; i < s->n_gtms; i++)
		printf(" r%d%s", s->gtm_regions[i],
		       s->gtm_regions[i] == CONTROL ? " (control)" : "");
	printf("\n%s%d origins a region, queue %d ms, %d client retries after %d ms; the fault "
	       "begins "
	       "in second %d\n",
	       s->is_active_passive ? "active-passive, " : "", s->n_origins, s->queue_ms,
	       s->n_retries, s->backoff_ms, s->faults->start_s);
	if (s->quiet_from_s)
		printf("r0's polls end at once, and wait from %+d s on\n",
		       s->quiet_from_s - s->faults->start_s);
	for (const struct region_spec *r = s->regions; r < s->regions + s->n_regions; r++)
		printf("r%td: %d edges, %.1f rps (%.0f%% every %d s), %d networks (skew %.1f), "
		       "capacity %.0f rps%s, always %d ms slower\n",
		       r - s->regions, r->n_edges, r->rps, 100 * r->periodic, s->period_s,
		       r->n_networks, r->skew, r->capacity_rps,
		       r->reports_capacity ? " (configured)" : "", r->extra_ms);
	describe_routes(s);
	if (scanner->rps > 0)
		printf("scanner near r%d from %+d s: %.1f rps, %d networks, %d URLs (0: all new), "
		       "status %u, %s DNS\n",
		       scanner->region, scanner->start_s - s->faults->start_s, scanner->rps,
		       scanner->n_networks, scanner->n_paths, scanner->status,
		       scanner->follows_dns ? "follows" : "ignores");
	for (int i = 0; i < s->n_faults && s->faults[i].scope != SCOPE_NONE; i++)
		describe_fault(s, &s->faults[i]);
	if (s->event.kind)
		printf("%s from %+d s, %d s apart, %s their disks\n", events[s->event.kind],
		       s->event.at_s - s->faults->start_s, s->event.gap_s,
		       s->event.keeps_disk ? "with" : "without");
}

/* The cluster as it would be without faults when the clients start. */
static struct world *rehearse(const struct scenario *scenario, struct scenario *calm)
{
	struct world *w = calloc(1, sizeof(*w));

	MUST(w);
	*calm = *scenario;
	calm->event.kind = EVENT_NONE;
	w->scenario = calm;
	members_start(w);
	for (; w->now_s < BEGIN_S; w->now_s++)
		members_step(w);
	return w;
}

static void run(const struct scenario *scenario, uint64_t seed, bool traces)
{
	struct scenario calm;
	struct world *rehearsal =
		scenario->faults->start_s < BEGIN_S ? rehearse(scenario, &calm) : NULL;
	struct world *w = calloc(1, sizeof(*w));

	MUST(w);
	w->scenario = scenario;
	w->rehearsal = rehearsal;
	w->traces = traces;
	if (traces)
		describe_scenario(scenario);
	members_start(w);
	traffic_start(w);
	for (bool goes_on = true; goes_on; w->now_s++) {
		traffic_step(w);
		members_step(w);
		goes_on = score_step(w);
	}
	printf("{\"seed\": %" PRIu64 ", ", seed);
	score_print(w);
	printf("}\n");
	traffic_stop(w);
	members_stop(w);
	free(w);
	if (rehearsal)
		members_stop(rehearsal);
	free(rehearsal);
}

static bool switch_off(const char *name)
{
	extern struct rule_switch first_rule[] __asm__("__start_health_rules");
	extern struct rule_switch end_of_rules[] __asm__("__stop_health_rules");
	bool is_known = false;

	for (struct rule_switch *rule = first_rule; rule < end_of_rules; rule++) {
		if (strcmp(rule->name, name) != 0)
			continue;
		rule->is_on = false;
		is_known = true;
	}
	if (!is_known)
		fprintf(stderr,
			"health-sim: no file that tests/sim/health/CMakeLists.txt lists has "
			"RULE(%s)\n",
			name);
	return is_known;
}

static bool read_options(char **option, bool *ret_traces)
{
	for (; *option; option++) {
		if (strcmp(*option, "--trace") == 0)
			*ret_traces = true;
		else if (strcmp(*option, "--off") != 0 || !option[1] || !switch_off(*++option))
			return false;
	}
	return true;
}

int main(int argc, char **argv)
{
	bool traces = false;
	struct scenario scenario;
	uint64_t first, last;

	if (argc < 4 || !span_to_u64(span_str(argv[2]), UINT32_MAX, &first) ||
	    !span_to_u64(span_str(argv[3]), UINT32_MAX, &last) ||
	    !read_options(argv + 4, &traces)) {
		fprintf(stderr, "usage: health-sim any|CASE[/defaults] FIRST-SEED LAST-SEED "
				"[--trace] [--off RULE]...\n");
		return 64;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	MUST(log_open(&(struct log_conf){ .level = traces ? LOG_LEVEL_INFO : LOG_LEVEL_ERROR }) ==
	     0);
	for (uint64_t seed = first; seed <= last; seed++) {
		if (strcmp(argv[1], "any") == 0) {
			scenario_generate(seed, &scenario);
		} else if (!scenario_named(argv[1], seed, &scenario)) {
			fprintf(stderr, "health-sim: there is no case %s\n", argv[1]);
			return 64;
		}
		run(&scenario, seed, traces);
	}
	return 0;
}
