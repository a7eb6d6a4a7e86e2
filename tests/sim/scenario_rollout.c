/* SPDX-License-Identifier: Apache-2.0
 *
 * scenario_rollout: how fast a revision spreads, and whether that delays failure detection. Each
 * trial forks the formed cluster three times and injects the same faults: into the idle cluster,
 * during a bundle's transfer, and during a heartbeat.
 */
#include <sys/mman.h>
#include <sys/wait.h>

#include "core/base/obj.h"
#include "links.h"
#include "replicas.h"

enum {
	BUNDLE_BYTES = 1 << 20,
	BUNDLE_BOUND_MS = 10000,
	JOIN_MS = 10000,
	REST_MS = 30000,
	WARM_UP_MS = 3000, /* of load reports */
	LOOK_MS = 10,
	FAULT_WINDOW_MS = 3000, /* the busiest part of a rollout */
	GIVE_UP_MS = 30000,
	FAULTS_PER_KIND = 10,
	/* By how much a rollout may raise the median time to detect a fault. */
	TOLERANCE_PCT = 20,
	TOLERANCE_MS = 50,
};

enum activity { ACTIVITY_IDLE, ACTIVITY_BUNDLE, ACTIVITY_HEARTBEAT, N_ACTIVITIES };
enum fault_kind { FAULT_CRASH, FAULT_SILENCE, FAULT_HEALTH, N_FAULT_KINDS };
enum { N_FAULTS = N_FAULT_KINDS * FAULTS_PER_KIND };

static const char *const activity_names[] = { "idle", "bundle", "heartbeat" };
static const char *const fault_names[] = { "crash", "silence", "health change" };

/* In memory that is shared with the child process. */
struct trial {
	size_t coordinator;
	struct trial_fault {
		enum fault_kind kind;
		size_t host, next_observer;
		int64_t at_ms, known_after_ms; /* the latter is 0 until all observers know */
	} faults[N_FAULTS];
	struct replicas_progress progress;
	int64_t confirmed_ms;
	uint64_t n_false_deaths;
};

static void plan_trial(const struct world *world, uint64_t number, struct trial *trial)
{
	size_t stride = (world->n_hosts - N_GTMS) / N_FAULTS;
	struct rng rng;

	rng_seed(&rng, world->seed << 16 | number);
	*trial = (struct trial){ .coordinator = number % N_GTMS };
	for (size_t i = 0; i < N_FAULTS; i++)
		trial->faults[i] = (struct trial_fault){
			.kind = (enum fault_kind)(i % N_FAULT_KINDS),
			.host = N_GTMS + i * stride + rng_below(&rng, stride),
			.at_ms = LOOK_MS * (int64_t)rng_below(&rng, FAULT_WINDOW_MS / LOOK_MS),
		};
}

/* Each edge reports its load once a second. */
static void run_with_load(struct world *world, int64_t ms)
{
	for (size_t i = N_GTMS + (size_t)(ms % MS_PER_S / LOOK_MS); i < world->n_hosts;
	     i += MS_PER_S / LOOK_MS) {
		if (host_up(&world->hosts[i]))
			world_report_load(world, i);
	}
	world_run(world, LOOK_MS);
}

/* The observers are those of watch.c. */
static bool all_know_of_fault(struct world *world, struct trial_fault *fault)
{
	for (; fault->next_observer < world->n_hosts; fault->next_observer++) {
		const struct host *host = &world->hosts[fault->next_observer];

		if (!host_up(host) || !(world->n_regions == 0 || is_gtm(host) ||
					host->region == world->hosts[fault->host].region))
			continue;
		const struct sight sight = sight_of(world, fault->next_observer, fault->host);
		if (fault->kind == FAULT_HEALTH ? !sight.is_current[URGENT_KEY]
						: member_is_live(sight.state))
			return false;
	}
	return true;
}

/* True: the fault has happened, and is known. */
static bool step_fault(struct world *world, struct trial_fault *fault, int64_t ms)
{
	if (ms == fault->at_ms && fault->kind == FAULT_CRASH)
		world_kill(world, fault->host);
	else if (ms == fault->at_ms && fault->kind == FAULT_SILENCE)
		world_unplug(world, fault->host);
	else if (ms == fault->at_ms)
		world_publish(world, fault->host, URGENT_KEY);
	else if (ms > fault->at_ms && fault->known_after_ms == 0 &&
		 (ms == GIVE_UP_MS || all_know_of_fault(world, fault)))
		fault->known_after_ms = ms - fault->at_ms;
	return fault->known_after_ms > 0;
}

static void run_trial(struct world *world, enum activity activity, struct trial *trial)
{
	bool is_done = false;

	world_count_anew(world);
	if (activity != ACTIVITY_IDLE)
		replicas_publish(world, trial->coordinator,
				 activity == ACTIVITY_BUNDLE ? BUNDLE_BYTES : 0);
	for (int64_t ms = 0; !is_done && ms <= GIVE_UP_MS; ms += LOOK_MS) {
		trial->progress = replicas_progress(world);
		is_done = activity == ACTIVITY_IDLE || trial->progress.is_confirmed;
		if (!is_done)
			trial->confirmed_ms = ms;
		for (size_t i = 0; i < N_FAULTS; i++)
			is_done &= step_fault(world, &trial->faults[i], ms);
		run_with_load(world, ms);
	}
	trial->n_false_deaths = world->n_false_deaths;
}

static void run_forked_trial(struct world *world, uint64_t number, enum activity activity,
			     struct trial *trial)
{
	int status;

	plan_trial(world, number, trial);
	fflush(stdout);
	pid_t pid = fork();
	if (pid == 0) {
		rng_seed(&world->rng, ~(world->seed << 16 | number));
		run_trial(world, activity, trial);
		if (world->violated != KEPT)
			printf("%s\n", world->why);
		fflush(stdout);
		_exit(world->violated);
	}
	MUST(pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status));
	MUST(WEXITSTATUS(status) <= LATE_ROLLOUT);
	if (WEXITSTATUS(status) != KEPT)
		violate(world, (enum invariant)WEXITSTATUS(status), "in a trial");
}

struct rollout_results {
	struct series faults[N_FAULT_KINDS][N_ACTIVITIES];
	struct series logs, bundles, checks;
	uint64_t n_chunk_bytes, n_false_deaths[N_ACTIVITIES];
};

static void add_trial(struct rollout_results *results, enum activity activity,
		      const struct trial *trial)
{
	const struct replicas_progress *progress = &trial->progress;

	for (size_t i = 0; i < N_FAULTS; i++)
		series_add(&results->faults[trial->faults[i].kind][activity],
			   trial->faults[i].known_after_ms);
	if (activity != ACTIVITY_IDLE)
		series_add(&results->logs, progress->log_ms < 0 ? GIVE_UP_MS : progress->log_ms);
	if (activity == ACTIVITY_BUNDLE) {
		series_add(&results->bundles,
			   progress->bundle_ms < 0 ? GIVE_UP_MS : progress->bundle_ms);
		series_add(&results->checks, trial->confirmed_ms);
	}
	results->n_chunk_bytes += progress->n_chunk_bytes;
	results->n_false_deaths[activity] += trial->n_false_deaths;
}

static void judge_fault_kind(struct world *world, enum fault_kind kind, struct series *by_activity)
{
	int64_t idle_ms = series_percentile(&by_activity[ACTIVITY_IDLE], 50);

	for (enum activity activity = 0; activity < N_ACTIVITIES; activity++) {
		int64_t ms = series_percentile(&by_activity[activity], 50);
		char name[64];

		snprintf(name, sizeof(name), "%s, %s", fault_names[kind], activity_names[activity]);
		if (ms > idle_ms + idle_ms * TOLERANCE_PCT / 100 + TOLERANCE_MS)
			violate(world, LATE_DETECTION, "%s: %lld ms, and %lld ms when idle", name,
				(long long)ms, (long long)idle_ms);
		series_print(name, &by_activity[activity]);
	}
}

static void judge_rollouts(struct world *world, struct rollout_results *results)
{
	int64_t slowest_ms = series_percentile(&results->bundles, 100);
	const uint64_t *n_false = results->n_false_deaths;

	if (slowest_ms > BUNDLE_BOUND_MS)
		violate(world, LATE_ROLLOUT, "a bundle took %lld ms", (long long)slowest_ms);
	printf("%.2f copies of the bundle sent for each member\n",
	       (double)results->n_chunk_bytes / BUNDLE_BYTES /
		       (double)(world->n_trials * world->n_hosts));
	series_print("log entry", &results->logs);
	series_print("bundle", &results->bundles);
	series_print("check results at the coordinator", &results->checks);
	for (enum fault_kind kind = 0; kind < N_FAULT_KINDS; kind++)
		judge_fault_kind(world, kind, results->faults[kind]);
	if (n_false[ACTIVITY_BUNDLE] + n_false[ACTIVITY_HEARTBEAT] > 2 * n_false[ACTIVITY_IDLE])
		violate(world, FALSE_DEATH, "a rollout causes false deaths");
}

static void form_for_rollout(struct world *world)
{
	double loss = world->loss;

	world->loss = 0;
	for (size_t i = 0; i < world->n_hosts; i++) {
		world_start(world, i, 1);
		world_run(world, JOIN_MS / (int64_t)world->n_hosts);
	}
	replicas_open(world);
	check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT);
	scenario_come_to_rest(world);
	world->loss = loss;
	world_run(world, REST_MS);
	links_open(world);
	for (int64_t ms = 0; ms < WARM_UP_MS; ms += LOOK_MS)
		run_with_load(world, ms);
}

void run_rollout(struct world *world, struct samples *samples)
{
	struct trial *trial = mmap(NULL, sizeof(*trial), PROT_READ | PROT_WRITE,
				   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct rollout_results results = { .n_chunk_bytes = 0 };

	(void)samples;
	MUST(trial != MAP_FAILED && world->n_hosts >= N_GTMS + N_FAULTS);
	form_for_rollout(world);
	for (uint64_t number = 0; number < world->n_trials; number++) {
		for (enum activity activity = 0; activity < N_ACTIVITIES; activity++) {
			run_forked_trial(world, number, activity, trial);
			add_trial(&results, activity, trial);
		}
	}
	judge_rollouts(world, &results);
	links_close(world);
	replicas_close(world);
	munmap(trial, sizeof(*trial));
}
