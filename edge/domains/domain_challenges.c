/* SPDX-License-Identifier: Apache-2.0
 *
 * domain_challenges: the HTTP-01 answers for customer domains. The edge that orders sends them to
 * the others that may order. An edge that it may have left out asks them when the CA arrives: a
 * large region's local member, or a process that has started since.
 */
#include <inttypes.h>
#include <stdio.h>

#include "core/base/gcra.h"
#include "core/base/hash.h"
#include "edge/acme/election.h"
#include "edge/acme/order_queue.h"
#include "edge/domains/domains_priv.h"

enum { MAX_CHALLENGES = 4096, KEEP_MS = 5 * 60000, JOINING_MS = 5000, ASK_AGAIN_MS = 250 };

struct kept_challenge {
	char host[ACME_HOST_TEXT], answer[ACME_ANSWER_TEXT];
	mono_t until;
};

struct challenge_lookup {
	LIST_ENTRY(challenge_lookup) link;
	struct domains *all;
	struct host_lookup *lookup;
	struct domain_round *round; /* NULL: it waits for the timer */
	struct loop_timer timer;
	bool is_answered;
};

static struct kept_challenge *kept_challenges(const struct domains *all, size_t *ret_n)
{
	*ret_n = all->challenges.len / sizeof(struct kept_challenge);
	return (void *)all->challenges.at;
}

static void challenges_publish(struct domains *all)
{
	size_t n;
	const struct kept_challenge *kept = kept_challenges(all, &n);
	struct acme_challenge challenge = { .kind = ACME_HTTP_01,
					    .host = "",
					    .answer = all->self_test };

	buf_reset(&all->published);
	buf_add(&all->published, span_of(&challenge, sizeof(challenge)));
	for (size_t i = 0; i < n; i++) {
		challenge.host = kept[i].host;
		challenge.answer = kept[i].answer;
		buf_add(&all->published, span_of(&challenge, sizeof(challenge)));
	}
	acme_manager_set_challenges(all->mgr, (const void *)all->published.at,
				    all->published.len / sizeof(challenge));
}

/* Drops the expired ones, and that of `host`. Returns whether there were any. */
static bool challenges_drop(struct domains *all, const char *host)
{
	size_t n, n_kept = 0;
	struct kept_challenge *kept = kept_challenges(all, &n);

	for (size_t i = 0; i < n; i++) {
		if (mono_before(domains_now(all), kept[i].until) && strcmp(kept[i].host, host) != 0)
			kept[n_kept++] = kept[i];
	}
	all->challenges.len = n_kept * sizeof(*kept);
	return n_kept < n;
}

bool domain_challenge_set(struct domains *all, const char *host, const char *answer)
{
	struct kept_challenge kept = { .until = mono_add_ms(domains_now(all), KEEP_MS) };

	if (!challenges_drop(all, host) && !answer[0])
		return true;
	snprintf(kept.host, sizeof(kept.host), "%s", host);
	snprintf(kept.answer, sizeof(kept.answer), "%s", answer);
	all->challenges.failed = false; /* at the limit, only this one is lost */
	if (answer[0])
		buf_add(&all->challenges, span_of(&kept, sizeof(kept)));
	challenges_publish(all);
	return !all->challenges.failed;
}

const char *domain_challenge_find(const struct domains *all, const char *host)
{
	size_t n;
	const struct kept_challenge *kept = kept_challenges(all, &n);

	for (size_t i = 0; i < n; i++) {
		if (strcmp(kept[i].host, host) == 0)
			return kept[i].answer;
	}
	return "";
}

void domain_challenges_expire(struct domains *all)
{
	domain_challenge_set(all, "", "");
}

/* ---- at an edge that was left out ---- */

static void challenge_lookup_end(struct challenge_lookup *pending)
{
	domain_round_cancel(pending->round);
	loop_timer_stop(&pending->timer);
	host_lookup_reply(pending->lookup, NULL);
	LIST_REMOVE(pending, link);
	free(pending);
}

/* The CA can arrive before gossip has found the edge that orders. */
static void on_challenge_round_end(void *arg)
{
	struct challenge_lookup *pending = arg;
	const struct domains *all = pending->all;
	const mono_t now = domains_now(all);
	const bool is_joining =
		all->env->daemon->cluster && mono_diff_ms(now, all->challenges_since) < JOINING_MS;

	pending->round = NULL;
	if (is_joining && !pending->is_answered)
		loop_timer_set(&pending->timer, mono_add_ms(now, ASK_AGAIN_MS));
	else
		challenge_lookup_end(pending);
}

static bool on_challenge_lookup_reply(const struct round_reply *reply, void *arg)
{
	struct challenge_lookup *pending = arg;
	struct span body = reply->body;
	CLEANUP(json_drop) json_t *head = reply->status == 200 ? cert_head_next(&body) : NULL;
	const char *answer = json_string_value(json_object_get(head, "answer"));

	if (!answer || !acme_is_answer(answer))
		return false;
	/* The answer yields a certificate. */
	if (!domain_member_may_order(pending->all, reply->member, pending->lookup->name))
		return false;
	domain_challenge_set(pending->all, pending->lookup->name, answer);
	pending->is_answered = true;
	return true;
}

static void challenge_lookup_ask(void *arg)
{
	struct challenge_lookup *pending = arg;
	CLEANUP(buf_fini) struct buf head;

	buf_init(&head, SIZE_MAX);
	cert_head_add(&head, json_pack("{s:s}", "host", pending->lookup->name));
	pending->round = domain_round_start(
		pending->all, &(struct round_setup){ .route = DOMAIN_CHALLENGE_ROUTE,
						     .head = buf_span(&head),
						     .on_reply = on_challenge_lookup_reply,
						     .on_end = on_challenge_round_end,
						     .arg = pending });
	if (!pending->round)
		challenge_lookup_end(pending);
}

static bool challenge_lookup_start(struct domains *all, struct host_lookup *lookup)
{
	struct challenge_lookup *pending = malloc(sizeof(*pending));

	if (!pending)
		return false;
	*pending = (struct challenge_lookup){ .all = all, .lookup = lookup };
	loop_timer_init(&pending->timer, all->env->loop, challenge_lookup_ask, pending);
	LIST_INSERT_HEAD(&all->challenge_lookups, pending, link);
	challenge_lookup_ask(pending);
	return true;
}

/* Anybody can cause a lookup, so the rate is lower where it goes to every edge. */
static bool challenge_lookup_is_allowed(struct domains *all)
{
	static const struct gcra_rate to_gateways = { MS_PER_S * NS_PER_MS / 100, 500 };
	static const struct gcra_rate to_all = { MS_PER_S * NS_PER_MS / 10, 50 };
	const mono_t now = domains_now(all);

	if (domains_is_local(all))
		return gcra_take(&to_gateways, now, &all->challenges_full_at_ns).passes;
	if (mono_diff_ms(now, all->challenges_since) < KEEP_MS)
		return gcra_take(&to_all, now, &all->challenges_full_at_ns).passes;
	return false;
}

void domain_challenge_look_up(struct domains *all, struct host_lookup *lookup)
{
	if (!challenge_lookup_is_allowed(all) || !challenge_lookup_start(all, lookup))
		host_lookup_reply(lookup, NULL);
}

const char *domain_self_test_answer(const struct domains *all, const struct member_id *edge,
				    char text[ACME_ANSWER_TEXT])
{
	snprintf(text, ACME_ANSWER_TEXT, "%016" PRIx64 ".%016" PRIx64, all->self_test_token,
		 election_rank(edge, all->self_test_token));
	return text;
}

void domain_challenges_init(struct domains *all)
{
	const struct cluster *cluster = all->env->daemon->cluster;
	const struct member_id self =
		cluster ? all->env->daemon->view->self : (struct member_id){ 0 };

	all->self_test_token =
		cluster ? hash_fixed(span_of(cluster_ca_public(cluster), CRYPTO_KEY_BYTES), 0)
			: rng_u64(&acme_manager_queue(all->mgr)->rng);
	all->challenges_since = domains_now(all);
	buf_init(&all->challenges, MAX_CHALLENGES * sizeof(struct kept_challenge));
	buf_init(&all->published, SIZE_MAX);
	(void)domain_self_test_answer(all, &self, all->self_test);
	challenges_publish(all);
}

void domain_challenges_fini(struct domains *all)
{
	struct challenge_lookup *pending, *next;

	LIST_FOREACH_SAFE (pending, &all->challenge_lookups, link, next)
		challenge_lookup_end(pending);
	acme_manager_set_challenges(all->mgr, NULL, 0);
	buf_fini(&all->challenges);
	buf_fini(&all->published);
}
