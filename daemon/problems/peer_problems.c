/* SPDX-License-Identifier: Apache-2.0
 *
 * peer_problems: a cache by digest. A response must match its digest, so that one member cannot
 * replace the list of others. Each retry goes to the next member with that digest.
 */
#include "daemon/problems/peer_problems.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/records/config_record.h"
#include "daemon/problems/own_problems.h"

enum { MAX_RESPONSE_BYTES = 256 << 10, MAX_LINES = 4096, RETRY_MS = 2000 };

struct peer_list {
	struct peer_problems *peers;
	uint64_t digest; /* 0: the slot is free */
	json_t *packed;  /* NULL: not fetched */
	struct rpc_call *call;
	size_t n_attempts;
	mono_t retry_at;
	bool is_wanted;
};

struct peer_problems {
	struct rpc *rpc;
	void (*on_fetched)(void *arg);
	void *arg;
	struct peer_list lists[PEER_PROBLEMS_MAX_LISTS];
};

/* ---- the members with problems, in runs of equal digests ---- */

struct peer_row {
	uint64_t digest;
	const struct view_member *member;
};

static int peer_row_compare(const void *a, const void *b)
{
	const struct peer_row *x = a, *y = b;
	int order =
		(int)problem_digest_severity(y->digest) - (int)problem_digest_severity(x->digest);

	return order ?: (x->digest > y->digest) - (x->digest < y->digest);
}

/* A dead or stale member has a line that says so. The result ends with a zeroed row. */
static struct peer_row *peer_rows_new(const struct view *view)
{
	struct peer_row *rows = calloc(view->n_members + 1, sizeof(*rows));
	size_t n = 0;

	if (!rows)
		return NULL;
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		struct config_record record;

		if (!member_is_known_live(member) || member_is_stale(member) ||
		    member_id_equal(&member->id, &view->self))
			continue;
		uint64_t digest = config_record_read(member, &record) ? record.problems : 0;
		if (digest != PROBLEM_DIGEST_EMPTY)
			rows[n++] = (struct peer_row){ digest, member };
	}
	qsort(rows, n, sizeof(*rows), peer_row_compare);
	return rows;
}

static size_t peer_run_length(const struct peer_row *run)
{
	size_t n = 1;

	while (run[n].member && run[n].digest == run->digest)
		n++;
	return n;
}

/* ---- fetching ---- */

static struct peer_list *peer_list_find(struct peer_problems *peers, uint64_t digest)
{
	for (size_t i = 0; i < PEER_PROBLEMS_MAX_LISTS; i++) {
		if (peers->lists[i].digest == digest)
			return &peers->lists[i];
	}
	return NULL;
}

static void peer_list_clear(struct peer_list *entry)
{
	rpc_call_cancel(entry->call);
	json_decref(entry->packed);
	*entry = (struct peer_list){ .digest = 0 };
}

static bool peer_problems_are_pending(const struct peer_problems *peers)
{
	for (size_t i = 0; i < PEER_PROBLEMS_MAX_LISTS; i++) {
		if (peers->lists[i].call && peers->lists[i].n_attempts == 1)
			return true;
	}
	return false;
}

static void on_peer_list(const struct rpc_response *response, void *arg)
{
	struct peer_list *entry = arg;
	char error[160];
	CLEANUP(json_drop)
	json_t *body = json_from(response->body, MAX_RESPONSE_BYTES, error, sizeof(error));

	entry->call = NULL;
	if (json_is_array(body) && json_array_size(body) <= MAX_LINES &&
	    problem_digest(body) == entry->digest) {
		CLEANUP(problem_list_fini) struct problem_list bounded;

		problem_list_init(&bounded);
		problem_list_unpack(&bounded, body);
		entry->packed = problem_list_pack(&bounded);
	}
	if (!peer_problems_are_pending(entry->peers))
		entry->peers->on_fetched(entry->peers->arg);
}

static void peer_list_request(struct peer_problems *peers, const struct peer_row *run)
{
	struct peer_list *entry = peer_list_find(peers, run->digest) ?: peer_list_find(peers, 0);
	mono_t now = loop_now(rpc_get_conf(peers->rpc)->loop);
	char target[64];

	if (!entry || entry->packed || entry->call || mono_before(now, entry->retry_at))
		return;
	const struct view_member *member = run[entry->n_attempts++ % peer_run_length(run)].member;
	const struct rpc_peer peer = { .id = member->id, .addr = member->gossip_addr };
	const struct rpc_request request = { member->name, ADMIN_GET, target, .peer = &peer };

	entry->peers = peers;
	entry->digest = run->digest;
	entry->retry_at = mono_add_ms(now, RETRY_MS);
	snprintf(target, sizeof(target), OWN_PROBLEMS_PATH "?digest=%" PRIu64, run->digest);
	/* After a failure the list stays missing, which is reported. */
	(void)rpc_call_start(peers->rpc, &request, on_peer_list, entry, &entry->call);
}

bool peer_problems_fetch(struct peer_problems *peers, const struct view *view)
{
	CLEANUP(free_drop) struct peer_row *rows = peer_rows_new(view);
	const struct peer_row *runs[PEER_PROBLEMS_MAX_LISTS];
	size_t n = 0;

	for (const struct peer_row *run = rows; run && run->member && n < ARRAY_LEN(runs);
	     run += peer_run_length(run)) {
		if (!run->digest)
			continue;
		struct peer_list *entry = peer_list_find(peers, run->digest);

		runs[n++] = run;
		if (entry)
			entry->is_wanted = true;
	}
	for (size_t i = 0; i < PEER_PROBLEMS_MAX_LISTS; i++) {
		if (!peers->lists[i].is_wanted)
			peer_list_clear(&peers->lists[i]);
		peers->lists[i].is_wanted = false;
	}
	for (size_t i = 0; i < n; i++)
		peer_list_request(peers, runs[i]);
	return peer_problems_are_pending(peers);
}

/* ---- reporting ---- */

void peer_problems_report(struct peer_problems *peers, const struct view *view,
			  struct problem_list *list)
{
	CLEANUP(free_drop) struct peer_row *rows = peer_rows_new(view);
	size_t n;

	list->has_failed |= !rows;
	for (const struct peer_row *run = rows; run && run->member; run += n) {
		n = run->digest ? peer_run_length(run) : 1;
		if (!run->digest) {
			problem_list_about(list, run->member->name);
			problem_add(list, PROBLEM_INFO, "incomplete",
				    "The problems of {member} are unknown: it has just joined");
			continue;
		}
		const struct peer_list *entry = peer_list_find(peers, run->digest);

		problem_list_about(list, NULL);
		for (size_t i = 0; i < n; i++)
			problem_members_add(&list->subject, run[i].member->name);
		if (entry && entry->packed)
			problem_list_unpack(list, entry->packed);
		else
			problem_add(list, problem_digest_severity(run->digest), "incomplete",
				    "{member} has problems that were not fetched: see meridianctl "
				    "status{at}");
	}
}

struct peer_problems *peer_problems_new(struct rpc *rpc, void (*on_fetched)(void *arg), void *arg)
{
	struct peer_problems *peers = malloc(sizeof(*peers));

	if (peers)
		*peers = (struct peer_problems){ .rpc = rpc, .on_fetched = on_fetched, .arg = arg };
	return peers;
}

void peer_problems_free(struct peer_problems *peers)
{
	for (size_t i = 0; peers && i < PEER_PROBLEMS_MAX_LISTS; i++)
		peer_list_clear(&peers->lists[i]);
	free(peers);
}
