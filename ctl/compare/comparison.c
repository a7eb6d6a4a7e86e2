/* SPDX-License-Identifier: Apache-2.0
 *
 * comparison: reads the options, and distributes the names among threads, each of which has one
 * query in flight.
 */
#include "ctl/compare/comparison.h"

#include "core/base/thread.h"
#include "core/conf/conf.h"
#include "ctl/compare/zone_check.h"
#include "ctl/import/route53.h"

enum { N_THREADS = 32, MAX_ROUNDS = 16, MAX_RATE_PER_S = 100000, PROGRESS_MS = 10000 };

/* University networks: each is in one city, and its location rarely changes. They appear only in
 * the ECS option. */
static const char default_clients[] = "128.59.0.0/16,"  /* New York */
				      "128.32.0.0/16,"  /* Berkeley */
				      "143.107.0.0/16," /* Sao Paulo */
				      "129.187.0.0/16," /* Munich */
				      "131.111.0.0/16," /* Cambridge, UK */
				      "137.158.0.0/16," /* Cape Town */
				      "133.11.0.0/16,"  /* Tokyo */
				      "129.78.0.0/16,"  /* Sydney */
				      "2607:f140::/32," /* Berkeley */
				      "2001:4ca0::/32"; /* Munich */

struct comparison_round {
	struct comparison *run;
	struct comparison_job {
		const char *name;
		json_t *findings, *targets; /* NULL: not started */
	} * jobs;
	size_t n_jobs;
	_Atomic size_t next;
};

static void comparison_fini(struct comparison *run)
{
	ldns_rdf_deep_free(run->apex);
	free(run->zone);
	json_decref(run->gtm);
	json_decref(run->clients);
	json_decref(run->names);
	json_decref(run->findings);
	json_decref(run->delegation);
}

static bool comparison_step(struct comparison_round *round)
{
	size_t i = round->next++;

	if (i >= round->n_jobs || round->run->n_unanswered >= COMPARISON_MAX_UNANSWERED)
		return false;
	struct comparison_job *job = &round->jobs[i];
	job->findings = json_object();
	job->targets = json_object();
	name_check_run(round->run, job->name, job->findings, job->targets);
	return true;
}

static void *comparison_work(void *round)
{
	while (comparison_step(round))
		;
	return NULL;
}

static void comparison_run_jobs(struct comparison_round *round)
{
	struct ctl *ctl = round->run->ctl;
	pthread_t threads[N_THREADS - 1];
	size_t n = 0;

	while (n < ARRAY_LEN(threads) &&
	       thread_create("compare", comparison_work, round, &threads[n]) == 0)
		n++;
	for (mono_t last = mono_read(); comparison_step(round);) {
		size_t n_started = round->next;

		if (ctl->as_json || n_started >= round->n_jobs ||
		    mono_diff_ms(mono_read(), last) < PROGRESS_MS)
			continue;
		last = mono_read();
		command_warn(ctl, "%zu%% done; --rate sets the speed",
			     100 * n_started / round->n_jobs);
		command_flush(ctl);
	}
	while (n)
		pthread_join(threads[--n], NULL);
}

/* Compares the names from index `first` on, and adds those that the old server's records name. */
static void comparison_run_round(struct comparison *run, size_t first)
{
	CLEANUP(free_drop)
	struct comparison_job *jobs = calloc(json_object_size(run->names), sizeof(*jobs));
	struct comparison_round round = { .run = run, .jobs = jobs };
	size_t index = 0;
	const char *key;
	json_t *value;

	if (!jobs) {
		run->has_failed = true;
		return;
	}
	json_object_foreach (run->names, key, value) {
		if (index++ >= first)
			jobs[round.n_jobs++].name = key;
	}
	comparison_run_jobs(&round);
	for (size_t i = 0; i < round.n_jobs; i++) {
		bool is_counted = jobs[i].findings &&
				  !flag_at(json_object_get(run->names, jobs[i].name), "guess");

		json_object_foreach (jobs[i].findings, key, value) {
			run->has_failed |= json_array_append(run->findings, value) < 0;
			is_counted &= !has_text(value, "kind", "error");
		}
		run->n_compared += is_counted;
		json_object_foreach (jobs[i].targets, key, value)
			name_list_add(run, key);
		json_decref(jobs[i].findings);
		json_decref(jobs[i].targets);
	}
}

/* ---- options ---- */

static int comparison_add_clients(struct comparison *run, struct span list)
{
	char text[PREFIX_TEXT_MAX];
	struct prefix network;
	struct span item;

	while (list.len && span_cut(&list, ',', &item)) {
		if (!prefix_parse(span_trim(item), &network) || !network.bits)
			return command_fail(run->ctl, COMMAND_USAGE,
					    "--client: expected an IP address or a network such as "
					    "192.0.2.0/24; found '%.*s'",
					    SPAN_FMT(item));
		run->has_failed |=
			json_object_set(run->clients, prefix_text(&network, text), json_true()) < 0;
	}
	return COMMAND_OK;
}

static int comparison_set_rate(struct comparison *run, const char *text)
{
	double per_s = 0;
	uint64_t count;

	if (span_to_u64(span_str(text), MAX_RATE_PER_S, &count))
		per_s = (double)count;
	else
		(void)conf_parse_rate(span_str(text), &per_s);
	if (per_s < 1 || per_s > MAX_RATE_PER_S)
		return command_fail(run->ctl, COMMAND_USAGE,
				    "--rate: expected 1 to %d queries per second; found '%s'",
				    MAX_RATE_PER_S, text);
	for (size_t i = 0; i < N_SIDES; i++)
		run->servers[i].interval_ns = (int64_t)(NS_PER_MS * MS_PER_S / per_s);
	return COMMAND_OK;
}

static int comparison_read_names(struct comparison *run, const char *path)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, ROUTE53_MAX_FILE_BYTES);
	const char *error = route53_read_file(path, &text);
	if (error)
		return command_fail(run->ctl, COMMAND_FAILED, "cannot read %s: %s; check --names",
				    path, error);
	run->has_names_file = true;
	int status = name_list_parse(run, path, buf_span(&text));
	if (status == COMMAND_OK && !run->has_listed_names)
		return command_fail(run->ctl, COMMAND_FAILED, "%s has no names; check --names",
				    path);
	return status;
}

int comparison_run(struct ctl *ctl, int argc, char **argv)
{
	const char *old = NULL, *gtm = NULL, *rate = "200", *path = NULL, *last_client = NULL;
	const struct command_option options[] = {
		{ "with", &old, NULL },           { "gtm", &gtm, NULL },
		{ "rate", &rate, NULL },          { "names", &path, NULL },
		{ "client", &last_client, NULL }, { NULL, NULL, NULL },
	};
	CLEANUP(comparison_fini)
	struct comparison run = { ctl, .clients = json_object(), .names = json_object(),
				  .findings = json_array() };
	CLEANUP(buf_fini) struct buf clients;
	CLEANUP(buf_fini) struct buf servers;

	command_option_list(argc, argv, "--client", &clients);
	command_option_list(argc, argv, "--with", &servers);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 3 || !old || !old[0] || servers.len != strlen(old))
		return command_usage(ctl);
	run.apex = ldns_dname_new_frm_str(argv[2]);
	if (run.apex)
		ldns_dname2canonical(run.apex);
	if (!run.apex || !(run.zone = ldns_rdf2str(run.apex)))
		return command_fail(ctl, COMMAND_USAGE, "'%s' is not a domain name", argv[2]);
	int status = comparison_set_rate(&run, rate);
	if (status == COMMAND_OK)
		status = comparison_add_clients(&run, span_str(default_clients))
				 ?: comparison_add_clients(&run, buf_span(&clients));
	if (status == COMMAND_OK)
		status = name_list_fetch(&run);
	if (status == COMMAND_OK && path)
		status = comparison_read_names(&run, path);
	if (status == COMMAND_OK)
		status = server_pair_open(&run, old, gtm)
				 ?: zone_check_fetch(ctl, run.zone, &run.delegation);
	if (status != COMMAND_OK)
		return status;
	name_list_complete(&run);
	for (size_t i = 0, n = 0;
	     i < MAX_ROUNDS && !run.has_failed && n < json_object_size(run.names); i++) {
		size_t first = n;

		n = json_object_size(run.names);
		comparison_run_round(&run, first);
	}
	if (run.has_failed)
		return command_fail(
			ctl, COMMAND_FAILED,
			"cannot compare the zone: out of memory, or more than %d names to query",
			COMPARISON_MAX_NAMES);
	return findings_report(&run);
}
