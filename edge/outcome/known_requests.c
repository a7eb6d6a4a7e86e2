/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: the low half of a hash selects the slot, which holds a part of the high half.
 */
#include "edge/outcome/known_requests.h"

#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

enum { TIME_BITS = 40, COUNT_BITS = 3, MAX_DEATHS = (1 << COUNT_BITS) - 1 };

struct harm {
	unsigned n_deaths;
	mono_t at; /* of the last one */
};

static uint32_t request_tag(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1;
}

static bool was_answered(const struct answered_set *set, uint64_t hash)
{
	return set->tags[hash % KNOWN_REQUEST_SLOTS] == request_tag(hash);
}

static void set_answered(struct answered_set *set, uint64_t hash)
{
	if (!was_answered(set, hash))
		set->tags[hash % KNOWN_REQUEST_SLOTS] = request_tag(hash);
}

static bool slot_is_of(uint64_t slot, uint64_t hash)
{
	return (slot ^ hash) >> (TIME_BITS + COUNT_BITS) == 0;
}

static struct harm harm_of(const struct known_requests *known, uint64_t hash, mono_t now)
{
	uint64_t slot = known->harms[hash % KNOWN_REQUEST_SLOTS];
	const struct harm harm = { slot >> TIME_BITS & MAX_DEATHS,
				   { (int64_t)(slot % (UINT64_C(1) << TIME_BITS)) * NS_PER_MS } };

	if (!slot_is_of(slot, hash) || mono_diff_ms(now, harm.at) >= QUARANTINE_S * MS_PER_S)
		return (struct harm){ 0 };
	return harm;
}

static int64_t block_ms(unsigned n_deaths)
{
	return n_deaths < 2 ? 0 : (int64_t)FIRST_BLOCK_S * MS_PER_S << (n_deaths - 2);
}

enum novelty { NEW_KIND, NEW_REQUEST, KNOWN_REQUEST, N_NOVELTIES };

static enum novelty novelty_of(const struct known_requests *known, struct request_marks marks)
{
	if (!was_answered(&known->kinds, marks.kind))
		return NEW_KIND;
	return was_answered(&known->requests, marks.request) ? KNOWN_REQUEST : NEW_REQUEST;
}

/* A request is judged by its kind until that has been answered. */
static uint64_t judged_hash(const struct known_requests *known, struct request_marks marks)
{
	return was_answered(&known->kinds, marks.kind) ? marks.request : marks.kind;
}

void known_requests_acquit(struct known_requests *known, struct request_marks marks)
{
	const uint64_t hashes[] = { marks.request, marks.kind, marks.service,
				    marks.request ^ marks.client, marks.kind ^ marks.client };

	for (size_t i = 0; i < ARRAY_LEN(hashes); i++) {
		_Atomic uint64_t *slot = &known->harms[hashes[i] % KNOWN_REQUEST_SLOTS];

		if (slot_is_of(*slot, hashes[i]))
			*slot = 0;
	}
}

void known_requests_add_answer(struct known_requests *known, struct request_marks marks)
{
	set_answered(&known->requests, marks.request);
	set_answered(&known->kinds, marks.kind);
	known_requests_acquit(known, marks);
}

void known_requests_add_header(struct known_requests *known, uint64_t name, uint64_t value)
{
	if (was_answered(&known->requests, value))
		set_answered(&known->kinds, name);
	else
		set_answered(&known->requests, value);
}

bool known_requests_is_new_value(const struct known_requests *known, uint64_t name, uint64_t value)
{
	return was_answered(&known->kinds, name) && !was_answered(&known->requests, value);
}

void known_requests_add_harm(struct known_requests *known, struct request_marks marks,
			     mono_t sent_at, mono_t now)
{
	const uint64_t hashes[] = { marks.request, marks.kind, marks.service,
				    marks.request ^ marks.client, marks.kind ^ marks.client };

	known->harmed_until_ns = mono_add_ms(now, QUARANTINE_S * MS_PER_S).ns;
	for (size_t i = 0; i < ARRAY_LEN(hashes); i++) {
		const struct harm harm = harm_of(known, hashes[i], now);
		uint64_t slot = hashes[i] >> (TIME_BITS + COUNT_BITS);

		if (harm.n_deaths && mono_before(sent_at, harm.at)) /* the same death */
			continue;
		if (harm.n_deaths && mono_diff_ms(now, sent_at) >= KILLS_WITHIN_MS)
			continue;
		unsigned n_deaths = MIN(harm.n_deaths + 1, (unsigned)MAX_DEATHS);
		int64_t blocked_until_ns = mono_add_ms(now, block_ms(n_deaths)).ns;

		if (blocked_until_ns > known->blocked_until_ns)
			known->blocked_until_ns = blocked_until_ns;
		slot = slot << COUNT_BITS | n_deaths;
		known->harms[hashes[i] % KNOWN_REQUEST_SLOTS] =
			slot << TIME_BITS | (uint64_t)(now.ns / NS_PER_MS);
	}
}

static enum suspicion own_suspicion(const struct known_requests *known, struct request_marks marks,
				    mono_t now)
{
	const struct harm harm = harm_of(known, judged_hash(known, marks), now);
	const bool is_known = novelty_of(known, marks) == KNOWN_REQUEST;

	if (!RULE(quarantine) || !harm.n_deaths)
		return SUSPICION_NONE;
	if (harm.n_deaths == 1)
		return is_known ? SUSPICION_BYSTANDER : SUSPICION_FATAL;
	/* If nothing has been answered since, any request may kill, and none is to blame. */
	if (!RULE(block_killers) || harm_of(known, marks.service, now).n_deaths)
		return SUSPICION_FATAL;
	/* Other clients send other bodies to that URL. */
	if (marks.has_body && is_known)
		return SUSPICION_FATAL;
	return mono_diff_ms(now, harm.at) < block_ms(harm.n_deaths) ? SUSPICION_BLOCKED
								    : SUSPICION_FATAL;
}

/* ---- accusations ---- */

/* An accusation of a new kind or request does not apply at an edge that has had an answer to it. */
static uint64_t accusation_of(struct request_marks marks, enum novelty novelty)
{
	uint32_t subject = (uint32_t)(novelty == NEW_KIND ? marks.kind : marks.form);

	return marks.client << 32 | subject << 3 | (unsigned)(novelty + 1) << 1;
}

struct charge known_requests_charge(const struct known_requests *known, struct request_marks marks,
				    mono_t now)
{
	enum novelty novelty = novelty_of(known, marks);
	struct charge charge = { .subject = judged_hash(known, marks) };

	charge.n_deaths = harm_of(known, charge.subject ^ marks.client, now).n_deaths;
	if (!marks.has_body) /* an answer to another client clears it too */
		charge.n_deaths =
			MIN(charge.n_deaths, harm_of(known, charge.subject, now).n_deaths);
	if (charge.n_deaths >= (novelty == KNOWN_REQUEST ? 2U : 1U))
		charge.accusation = accusation_of(marks, novelty);
	return charge;
}

bool known_requests_charge_stands(const struct known_requests *known, struct request_marks marks,
				  const struct charge *charge, mono_t now)
{
	return harm_of(known, charge->subject ^ marks.client, now).n_deaths &&
	       (marks.has_body || harm_of(known, charge->subject, now).n_deaths);
}

void known_requests_set_accusations(struct known_requests *known, const uint64_t *all, size_t n)
{
	for (size_t i = 0; i < n; i++)
		known->accusations[i] = all[i];
	if (known->n_accusations != n) /* the workers read it for each request */
		known->n_accusations = n;
}

static enum suspicion accused_suspicion(const struct known_requests *known,
					struct request_marks marks)
{
	enum suspicion worst = SUSPICION_NONE;

	for (size_t i = 0, n = known->n_accusations; i < n; i++) {
		uint64_t accusation = known->accusations[i];

		for (enum novelty k = novelty_of(known, marks); k < N_NOVELTIES; k++) {
			if ((accusation ^ accusation_of(marks, k)) == ACCUSED_ELSEWHERE)
				return SUSPICION_BLOCKED;
			if (accusation == accusation_of(marks, k))
				worst = SUSPICION_FATAL;
		}
	}
	return worst;
}

enum suspicion known_requests_suspicion(const struct known_requests *known,
					struct request_marks marks, mono_t now)
{
	enum suspicion own = own_suspicion(known, marks, now);
	enum suspicion accused = accused_suspicion(known, marks);

	return MAX(own, accused);
}
