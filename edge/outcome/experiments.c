/* SPDX-License-Identifier: Apache-2.0
 *
 * experiments: each sample counts for its kind and for the service. Both follow the same course,
 * but the service's begins only when most requests fail. It spares each kind its own first
 * failures.
 *
 *     HOME ---- clients fail ----> TRYING ---- served there ----> AWAY
 *     HOME ---- most are repeated, and served there ------------> AWAY
 *     AWAY ---- the trials here succeed ------------------------> HOME
 *     any ----- no better there --> BACK_OFF ---- after a wait -> HOME
 */
#include "edge/outcome/experiments.h"

#include <math.h>
#include <string.h>

#include "cluster/model/error_report.h"
#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/clock.h"
#include "core/base/obj.h"

/* ---- counting ---- */

static void tries_add(struct tries *tries, bool failed)
{
	float kept = tries->n + 1 > HERE_MEMORY ? (HERE_MEMORY - 1) / tries->n : 1;

	tries->n = tries->n * kept + 1;
	tries->n_failed = tries->n_failed * kept + (float)failed;
}

static float tries_share(struct tries tries)
{
	return tries.n > 0 ? tries.n_failed / tries.n : 0;
}

static bool is_service(const struct experiments *all, const struct experiment *one)
{
	return one == &all->service;
}

/* What is unusual is itself an estimate, so more of that is tolerated than of plain errors. */
static float tolerated_share(const struct experiments *all, const struct experiment *one)
{
	if (is_service(all, one) || !one->is_unusual)
		return SUCCESS_WEIGHT;
	return (float)(one->is_certain ? TOLERATED_PCT : DOUBTFUL_PCT) / 100;
}

static bool clients_fail(const struct experiments *all, const struct experiment *one)
{
	return one->score >
	       (float)(is_service(all, one) || !one->is_certain ? SERVICE_FAILURES : KIND_FAILURES);
}

static bool mostly_fails(const struct experiments *all, const struct experiment *one)
{
	if (is_service(all, one))
		return clients_fail(all, one);
	return one->here.n_failed >= CERTAIN_FAILURES && 100 * tries_share(one->here) > MOST_PCT;
}

/* Also if repeats hide the failures. */
static bool often_fails(const struct experiments *all, const struct experiment *one)
{
	if (is_service(all, one) || !one->is_certain)
		return clients_fail(all, one);
	return one->here.n_failed > KIND_FAILURES && 100 * tries_share(one->here) > TOLERATED_PCT;
}

/* An origin has failed such requests there, and nothing has made up for it. */
static bool fails_there_too(const struct experiment *one)
{
	return one->was_run && one->odds < 0;
}

/* Wald's sequential test. A failure there counts against the other region by a fixed amount. A
 * success counts for it, and the more so the more such requests fail here. */
static void count_there(const struct experiments *all, struct experiment *one,
			enum outcome_repeat result)
{
	float here = fminf(tries_share(one->here), MOST_PCT / 100.0F);

	if (result == REPEAT_SERVED) {
		one->odds += logf((1 - here / CLEARLY_BETTER) / (1 - here)) / logf(CLEARLY_BETTER);
	} else if (result == REPEAT_FAILED) {
		/* While the service's requests fail there, one more failure suffices. */
		bool is_expected = RULE(kinds_fail_alike) && fails_there_too(&all->service);

		one->odds -= is_expected && one->odds <= 0 ? REPEAT_FAILURES : 1;
		one->was_run = true;
	} else {
		one->odds -= 1;
	}
	if (one->odds >= MAX_ODDS)
		one->was_run = false;
	one->odds = fminf(fmaxf(one->odds, -REPEAT_FAILURES), MAX_ODDS);
}

static bool is_refuted(const struct experiment *one)
{
	return one->odds <= -REPEAT_FAILURES;
}

static bool is_proven_better(const struct experiment *one)
{
	return one->odds >= PROOF_ODDS;
}

/* ---- orders ---- */

static bool trial_is_due(const struct experiments *all, const struct experiment *one)
{
	if (all->second <= one->failed_at)
		return false;
	/* A repeat hides its failure, but not its wait. */
	if (RULE(safe_trials) && one->has_safe)
		return one->late_ms <= 0 ||
		       all->second >= MIN(one->due_at, one->failed_at + SLOW_TRIAL_S);
	return all->second >= one->due_at || all->n_requests >= one->due_requests;
}

static void publish_order(const struct experiments *all, const struct experiment *one)
{
	struct order order = {
		.key = one->key,
		.course = one->course,
		.home_share = (uint16_t)(one->home_share * ORDER_ALL),
	};

	/* While they come, safe requests take the risk of a trial. */
	if (RULE(safe_trials) && one->course == COURSE_AWAY && one->has_safe)
		order.needs_safe_trials = all->second < one->failed_at + EVIDENCE_S;
	/* An edge declines the experiments of others with what fails for its own clients. */
	if (RULE(decline_what_fails) && one->is_unusual && often_fails(all, one) &&
	    (float)one->n_passed * tries_share(one->here) < RETURN_FAILURES)
		order.is_failing = all->second < one->failed_at + WATCH_S;
	order.is_failing |= one->course == COURSE_AWAY;
	if (order.course == COURSE_HOME && !order.is_failing)
		orders_remove(all->orders, one->key);
	else
		orders_set(all->orders, order);
}

static void end_experiment(struct experiments *all, struct experiment *one)
{
	orders_remove(all->orders, one->key);
	*one = (struct experiment){ .key = is_service(all, one) ? one->key : 0 };
}

/* ---- changes of course ---- */

/* A short failure costs a short wait. */
static uint32_t wait_s(const struct experiments *all, const struct experiment *one, uint32_t max_s)
{
	return MIN(all->second - one->began_at + 1, max_s);
}

static uint32_t late_s(const struct experiment *one)
{
	return (uint32_t)fminf(one->late_ms / MS_PER_S, EVIDENCE_S);
}

/* Slow answers come last, so where many are prompt anyway, the first ones prove nothing. */
static bool awaits_slow_answers(const struct experiments *all, const struct experiment *one)
{
	if (100 * tries_share(one->here) > MOST_PCT || one->n_in_run >= CERTAIN_FAILURES)
		return false;
	return RULE(await_slow_answers) && all->second < one->due_at;
}

static void grant_requests(struct experiments *all, struct experiment *one, uint8_t n)
{
	one->granted_at = all->second;
	orders_grant(all->orders, one->key, n);
}

/* A request that hangs shows nothing until it stalls. */
static bool awaits_granted(const struct experiments *all, const struct experiment *one)
{
	if (!one->granted_at || orders_has_grant(all->orders, one->key))
		return false;
	return all->second <= one->granted_at + late_s(one);
}

static void begin_trying(struct experiments *all, struct experiment *one)
{
	one->course = COURSE_TRYING;
	one->due_at = all->second + late_s(one);
	publish_order(all, one);
	grant_requests(all, one, REPEAT_FAILURES);
}

static void begin_away(struct experiments *all, struct experiment *one)
{
	if (one->was_refuted) { /* the fault that was everywhere has ended */
		one->began_at = all->second;
		one->due_requests = 0;
		one->was_refuted = false;
	}
	one->course = COURSE_AWAY;
	one->granted_at = 0;
	one->trial_has_failed = false;
	one->home_share = one->second_share = 0;
	one->due_at = all->second + wait_s(all, one, MAX_RETURN_WAIT_S);
}

static void begin_back_off(struct experiments *all, struct experiment *one)
{
	one->course = COURSE_BACK_OFF;
	one->was_refuted = true;
	one->off_share = tries_share(one->here);
	uint32_t max_s = one->is_repeatable ? MAX_REPEAT_BACK_OFF_S : MAX_BACK_OFF_S;

	/* A region that declines runs nothing, and may have room again soon. */
	if (RULE(ask_again_soon) && !one->was_run)
		max_s = DECLINED_BACK_OFF_S;
	one->due_at = all->second + wait_s(all, one, max_s);
}

/* The failed tries of the service stand for the kinds that were waiting for theirs. They do so only
 * once, because a frequent kind takes most of them. */
static void back_off_together(struct experiments *all)
{
	for (struct experiment *one = all->kinds; one < all->kinds + EXPERIMENT_KINDS; one++) {
		if (one->course != COURSE_TRYING || one->was_refuted)
			continue;
		if (one->odds > 0)
			continue;
		one->odds = all->service.odds;
		one->was_run = true;
		begin_back_off(all, one);
		publish_order(all, one);
	}
}

/* One more failure there renews the back-off. */
static void end_back_off(struct experiment *one)
{
	one->course = COURSE_HOME;
	one->odds += 1;
}

/* The first trials of the service have shown that its kinds may work again too. */
static void return_home(struct experiments *all, struct experiment *one)
{
	one->course = COURSE_HOME;
	one->score = 0;
	one->here = (struct tries){ 0 };
	one->due_at = all->second;
	for (size_t i = 0; RULE(return_together) && is_service(all, one) && i < EXPERIMENT_KINDS;
	     i++) {
		if (all->kinds[i].course == COURSE_AWAY)
			all->kinds[i].due_at = all->second;
	}
}

static bool has_changed(const struct experiment *one)
{
	float share = tries_share(one->here);

	return share > BETTER_FACTOR * one->off_share || one->here.n_failed < 1;
}

/* Only a request that `has_failed` here starts anything: the sums outlast a fault. */
static void set_course(struct experiments *all, struct experiment *one, bool has_failed)
{
	switch (one->course) {
	case COURSE_HOME:
		if (!has_failed)
			break;
		if (is_refuted(one) && often_fails(all, one))
			begin_back_off(all, one);
		else if (is_proven_better(one) &&
			 (clients_fail(all, one) || mostly_fails(all, one)))
			begin_away(all, one);
		else if (clients_fail(all, one) && !(one->was_refuted && one->is_repeatable))
			begin_trying(all, one);
		break;
	case COURSE_TRYING:
		if (is_refuted(one))
			begin_back_off(all, one);
		else if (is_proven_better(one) && !awaits_slow_answers(all, one))
			begin_away(all, one);
		else if (one->score <= 0)
			one->course = COURSE_HOME;
		break;
	case COURSE_AWAY:
		if (one->home_share >= 1)
			return_home(all, one);
		else if (is_refuted(one))
			begin_back_off(all, one);
		break;
	case COURSE_BACK_OFF:
		/* Another error rate is another fault. */
		if (all->second > one->due_at ||
		    (RULE(new_fault_ends_back_off) && has_changed(one)))
			end_back_off(one);
		break;
	}
	publish_order(all, one);
}

/* ---- requests here ---- */

static void count_success(struct experiments *all, struct experiment *one)
{
	one->score = fmaxf(one->score - tolerated_share(all, one), 0);
	if (one->course != COURSE_AWAY || !trial_is_due(all, one))
		return;
	/* It is home after so many successes that the same failures would have shown. */
	float share = fmaxf(tries_share(one->here), TOLERATED_PCT / 100.0F);

	one->home_share = fminf(one->home_share + share / RETURN_FAILURES,
				one->second_share + RETURN_STEP_PCT / 100.0F);
	one->home_share = fminf(one->home_share, 1);
}

/* A request that got no answer would have taken longer. */
static void note_wait(struct experiment *one, const struct outcome_sample *sample)
{
	if (sample->result == OUTCOME_ANSWERED)
		one->late_ms = (float)sample->took_ms;
	if (sample->result == OUTCOME_ABANDONED ||
	    (sample->result == OUTCOME_STALLED && one->late_ms <= 0))
		one->late_ms = (float)sample->took_ms * PEAK_FACTOR;
}

static void note_symptom(struct experiment *one, const struct outcome_sample *sample,
			 enum trouble trouble)
{
	note_wait(one, sample);
	one->is_certain = sample->result > OUTCOME_REFUSED && trouble != TROUBLE_USUAL;
	one->is_repeatable = sample->is_safe && sample->result == OUTCOME_ERROR;
	one->is_refused |= sample->result == OUTCOME_REFUSED;
	one->is_unusual |= trouble != TROUBLE_USUAL;
	one->is_stray &= trouble == TROUBLE_STRAY;
	one->has_safe |= sample->is_safe && sample->result != OUTCOME_BROKEN;
	one->has_unsafe |= !sample->is_safe;
	memcpy(one->label, sample->label, sizeof(one->label));
	char *first = one->key == sample->directory ? strchr(one->label, '/') : NULL;
	char *second = first ? strchr(first + 1, '/') : NULL;

	if (second)
		second[1] = '\0';
}

static void count_failure(struct experiments *all, struct experiment *one,
			  const struct outcome_sample *sample)
{
	bool is_hidden = sample->repeat == REPEAT_SERVED;
	/* A client that retries may fail several times with one bad request. */
	bool is_retry = RULE(retries_count_less) && sample->network == one->failed_network;

	one->failed_network = sample->network;
	if (!is_hidden)
		one->score += is_retry ? 1.0F / CLIENT_RETRIES : 1;
	else if (RULE(reads_warn_writes) && is_service(all, one))
		one->score += 1.0F / HIDDEN_PER_FAILURE;
	one->score = fminf(one->score, CERTAIN_FAILURES);
	one->failed_at = all->second;
	if (one->course != COURSE_AWAY)
		return;
	/* The wait keeps the failures of trials within their budget. */
	if (RULE(trial_budget) && !is_hidden)
		one->due_requests = fmax(one->due_requests, all->n_requests) +
				    fmax(sample->weight, 1) * ORDER_ALL / RETURN_BUDGET_PERMILLE;
	one->has_safe = is_hidden;
	begin_away(all, one);
	one->trial_has_failed = true;
	orders_grant(all->orders, one->key, 0);
}

static bool is_long_home(const struct experiments *all, const struct experiment *one)
{
	return one->course == COURSE_HOME && (!one->due_at || all->second > one->due_at + WATCH_S);
}

static void count_here(struct experiments *all, struct experiment *one,
		       const struct outcome_sample *sample, enum trouble trouble)
{
	if (trouble != TROUBLE_NONE && !one->began_at) {
		one->began_at = all->second;
		one->is_stray = true;
	}
	if (!one->began_at)
		return;
	one->seen_at = all->second;
	if (trouble == TROUBLE_NONE) {
		count_success(all, one);
	} else {
		note_symptom(one, sample, trouble);
		count_failure(all, one, sample);
	}
	if (one->course != COURSE_TRYING)
		one->granted_at = 0;
	one->n_passed = trouble == TROUBLE_NONE ? one->n_passed + 1 : 0;
	one->n_in_run = trouble == TROUBLE_NONE ? 0 : one->n_in_run + 1;
	tries_add(&one->here, trouble != TROUBLE_NONE);
	if (sample->repeat != REPEAT_NONE && trouble != TROUBLE_NONE)
		count_there(all, one, sample->repeat);
	set_course(all, one, trouble != TROUBLE_NONE);
	/* Background errors must not weigh on the next fault. */
	if (one->here.n >= HERE_MEMORY - 1 && one->here.n_failed < 1 && is_long_home(all, one))
		end_experiment(all, one);
}

/* ---- the table ---- */

static struct experiment *find_experiment(struct experiments *all, uint32_t key)
{
	for (size_t i = 0; key && i < EXPERIMENT_KINDS; i++) {
		if (all->kinds[i].key == key)
			return &all->kinds[i];
	}
	return NULL;
}

/* The one whose order the request has followed, or else that of its group. */
static struct experiment *find_of_sample(struct experiments *all,
					 const struct outcome_sample *sample, uint32_t group)
{
	struct experiment *one = find_experiment(all, sample->kind);

	if (one)
		return one;
	one = find_experiment(all, sample->directory);
	if (!one || one->key == group)
		return one;
	return one->course == COURSE_TRYING || one->course == COURSE_AWAY ? one : NULL;
}

/* A scanner's kinds give way to any other. */
static float worth_of(const struct experiment *one)
{
	return one->is_stray ? one->here.n_failed / HERE_MEMORY : one->here.n_failed;
}

/* It replaces the one with the fewest failures. NULL: all have an order that is needed. */
static struct experiment *add_experiment(struct experiments *all, uint32_t key)
{
	struct experiment *least = NULL;

	for (struct experiment *one = all->kinds; one < all->kinds + EXPERIMENT_KINDS; one++) {
		if ((one->course == COURSE_HOME || one->is_stray) &&
		    (!least || worth_of(one) < worth_of(least)))
			least = one;
	}
	if (!least || !key)
		return NULL;
	end_experiment(all, least);
	least->key = key;
	return least;
}

void experiments_init(struct experiments *all, struct orders *orders, uint32_t service)
{
	*all = (struct experiments){ .orders = orders,
				     .second = 1,
				     .service.key = order_key_of_service(service) };
}

void experiments_fini(struct experiments *all)
{
	end_experiment(all, &all->service);
	for (size_t i = 0; i < EXPERIMENT_KINDS; i++)
		end_experiment(all, &all->kinds[i]);
}

/* Where an experiment can tell, DNS waits for it. */
static bool is_no_case_for_dns(const struct experiments *all, const struct experiment *one,
			       const struct outcome_sample *sample)
{
	if (!one)
		return false;
	if (RULE(dns_awaits_experiments) && sample->can_leave &&
	    all->second < one->began_at + EVIDENCE_S)
		return true;
	return fails_there_too(one);
}

bool experiments_add(struct experiments *all, const struct outcome_sample *sample, uint32_t group,
		     enum trouble trouble)
{
	struct experiment *one = find_of_sample(all, sample, group);

	if (sample->stalled_ms && sample->result != OUTCOME_STALLED) { /* it has counted then */
		if (one)
			note_wait(one, sample);
		return is_no_case_for_dns(all, one, sample);
	}
	all->n_requests += sample->weight;
	if (!one && trouble != TROUBLE_NONE)
		one = add_experiment(all, group ?: sample->kind);
	if (one)
		count_here(all, one, sample, trouble);
	/* Neither a scanner nor a long poll shows that the whole service fails. */
	if (RULE(whole_service) && (trouble == TROUBLE_NONE || trouble == TROUBLE_UNUSUAL))
		count_here(all, &all->service, sample, trouble);
	return is_no_case_for_dns(all, one, sample);
}

/* ---- requests there ---- */

/* `one` may be NULL. */
static enum outcome_repeat result_there(const struct experiment *one,
					const struct outcome_sample *sample)
{
	if (sample->repeat == REPEAT_DECLINED)
		return REPEAT_DECLINED;
	if (sample->result > OUTCOME_REFUSED)
		return REPEAT_FAILED;
	if (sample->result == OUTCOME_REFUSED)
		return one && one->is_refused ? REPEAT_FAILED : REPEAT_SERVED;
	if (!one || one->late_ms <= 0 || sample->took_ms < sample->min_slow_ms)
		return REPEAT_SERVED;
	if (!one->is_unusual) /* long waits vary too much for anything but a prompt answer */
		return REPEAT_FAILED;
	return (float)sample->took_ms * BETTER_FACTOR > one->late_ms ? REPEAT_FAILED
								     : REPEAT_SERVED;
}

static void count_forwarded(struct experiments *all, struct experiment *one,
			    const struct outcome_sample *sample)
{
	if (!one || (one->course != COURSE_TRYING && one->course != COURSE_AWAY))
		return;
	one->seen_at = all->second;
	if (one->course == COURSE_TRYING)
		one->granted_at = 0;
	enum outcome_repeat result = result_there(one, sample);

	count_there(all, one, result);
	set_course(all, one, false);
	if (RULE(back_off_together) && is_service(all, one) && one->course == COURSE_BACK_OFF &&
	    result == REPEAT_FAILED)
		back_off_together(all);
	if (one->course == COURSE_TRYING && !awaits_slow_answers(all, one) &&
	    result == REPEAT_SERVED)
		orders_grant(all->orders, one->key, EXPERIMENT_REQUESTS);
}

enum forwarded experiments_add_forwarded(struct experiments *all,
					 const struct outcome_sample *sample)
{
	struct experiment *one = find_of_sample(all, sample, 0);

	all->n_requests += sample->weight;
	count_forwarded(all, one, sample);
	count_forwarded(all, &all->service, sample);
	if (result_there(one ?: &all->service, sample) != REPEAT_SERVED)
		return FORWARDED_IN_VAIN;
	if (!one || one->course != COURSE_AWAY)
		one = &all->service;
	if (!one->trial_has_failed)
		return FORWARDED_IN_DOUBT;
	if (trial_is_due(all, one) && all->second > one->failed_at + ERROR_WINDOW_S)
		return FORWARDED_IN_DOUBT;
	return FORWARDED_WITH_REASON;
}

/* ---- time ---- */

static bool may_try_here(const struct experiments *all, const struct experiment *one)
{
	/* The service's safe trials stand for its writes. */
	if (RULE(safe_trials) && !one->has_safe && !is_service(all, one) &&
	    all->service.course == COURSE_AWAY && all->service.has_safe &&
	    all->second < all->service.failed_at + EVIDENCE_S)
		return false;
	return trial_is_due(all, one);
}

static void grant_trial(struct experiments *all, struct experiment *one)
{
	if (orders_has_grant(all->orders, one->key)) {
		one->granted_at = all->second;
		return;
	}
	/* Only a trial that a repeat covers may overlap another. */
	if (RULE(one_trial_at_a_time) && !one->has_safe && awaits_granted(all, one))
		return;
	grant_requests(all, one, 1);
}

static void grant_tries(struct experiments *all, struct experiment *one)
{
	/* The fault may have ended, which shows only here. */
	if (all->second >= one->failed_at + EVIDENCE_S) {
		orders_grant(all->orders, one->key, 0);
		return;
	}
	/* Reads that are as slow there would all leave before the first result. Writes do not wait,
	 * because each one that stays fails. */
	if (!one->has_unsafe && awaits_granted(all, one))
		return;
	grant_requests(all, one, REPEAT_FAILURES);
}

/* Returns false if it has ended. */
static bool advance_experiment(struct experiments *all, struct experiment *one)
{
	if (!one->began_at)
		return false;
	if (all->second > one->seen_at + MAX_RETURN_WAIT_S) {
		end_experiment(all, one);
		return false;
	}
	one->second_share = one->home_share;
	set_course(all, one, false);
	if (one->course == COURSE_TRYING)
		grant_tries(all, one);
	if (one->course == COURSE_AWAY && may_try_here(all, one))
		grant_trial(all, one);
	return true;
}

bool experiments_advance(struct experiments *all)
{
	all->second++;
	bool is_any_left = advance_experiment(all, &all->service);

	for (size_t i = 0; i < EXPERIMENT_KINDS; i++)
		is_any_left |= advance_experiment(all, &all->kinds[i]);
	return is_any_left;
}

/* ---- for others ---- */

uint64_t experiments_broken_kinds(const struct experiments *all)
{
	uint64_t kinds = 0;

	for (const struct experiment *one = all->kinds; one < all->kinds + EXPERIMENT_KINDS;
	     one++) {
		if (one->is_unusual && !one->is_stray &&
		    !(RULE(mask_unrefuted) && fails_there_too(one)) && clients_fail(all, one) &&
		    one->here.n_failed > CONFIRM_FAILURES &&
		    100 * tries_share(one->here) >= BROKEN_PCT)
			kinds |= UINT64_C(1) << one->key / 2 % 64;
	}
	return kinds;
}

static bool repeats_help(const struct experiments *all, const struct experiment *one)
{
	return often_fails(all, one) && one->here.n_failed >= CONFIRM_FAILURES && one->odds > 0;
}

const struct experiment *experiments_first_helped(const struct experiments *all)
{
	const struct experiment *first = NULL;

	if (all->service.course == COURSE_AWAY)
		return &all->service;
	for (const struct experiment *one = all->kinds; one < all->kinds + EXPERIMENT_KINDS;
	     one++) {
		if (one->course != COURSE_AWAY && !repeats_help(all, one))
			continue;
		if (!first || one->began_at < first->began_at)
			first = one;
	}
	return first;
}
