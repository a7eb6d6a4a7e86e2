/* SPDX-License-Identifier: Apache-2.0
 *
 * suspects: a set-associative table. A new network replaces the oldest of its set.
 */
#include "edge/outcome/suspects.h"

#include "core/base/obj.h"

enum {
	SUSPECT_S = 20, /* after a failure */
	KNOWN_S = 600,
	ACTIVE_S = 8,
	FEW = 8, /* networks, even if they outnumber the served ones two to one */
	MAX_EXCUSES = 12,
	EXCUSE_S = 10, /* until one more is available */
};

struct client_counts {
	unsigned n_failing, n_served;
};

static struct client_counts count_active_clients(const struct suspects *suspects, uint32_t second)
{
	struct client_counts counts = { 0 };

	for (size_t i = 0; i < (size_t)SUSPECTS_SETS * SUSPECTS_WAYS; i++) {
		const struct client_record *client =
			&suspects->sets[i / SUSPECTS_WAYS][i % SUSPECTS_WAYS];

		counts.n_failing += client->suspect_until + ACTIVE_S > second + SUSPECT_S;
		counts.n_served += client->suspect_until <= second &&
				   client->known_until + ACTIVE_S > second + KNOWN_S;
	}
	return counts;
}

static uint32_t client_rank(const struct client_record *client, uint32_t second)
{
	return client->known_until + (client->suspect_until > second ? ACTIVE_S : 0);
}

static struct client_record *client_record_get(struct suspects *suspects, uint32_t network,
					       uint32_t second)
{
	struct client_record *set = suspects->sets[network % SUSPECTS_SETS], *oldest = set;

	for (size_t i = 0; i < SUSPECTS_WAYS; i++) {
		if (set[i].network == network)
			return &set[i];
		if (client_rank(&set[i], second) < client_rank(oldest, second))
			oldest = &set[i];
	}
	*oldest = (struct client_record){ .network = network };
	return oldest;
}

/* The first failure of a new client or URL is no sign of a fault. That depends on the request's
 * result, which would bias the sample, so it is rate-limited. */
static bool take_excuse(struct suspects *suspects, uint32_t second)
{
	if (suspects->excuses_full_at >= second + MAX_EXCUSES * EXCUSE_S)
		return false;
	suspects->excuses_full_at = MAX(suspects->excuses_full_at, second) + EXCUSE_S;
	return true;
}

bool suspects_add(struct suspects *suspects, const struct error_sample *request,
		  bool url_has_worked, uint32_t second)
{
	struct client_record *client = client_record_get(suspects, request->network, second);
	bool has_worked = url_has_worked && client->known_until > second;
	bool is_suspect = client->suspect_until > second ||
			  (request->failed && !has_worked && take_excuse(suspects, second));

	client->known_until = second + KNOWN_S;
	if (request->failed)
		client->suspect_until = second + SUSPECT_S;
	return is_suspect;
}

bool suspects_are_few(const struct suspects *suspects, uint32_t second)
{
	const struct client_counts counts = count_active_clients(suspects, second);

	return counts.n_failing <=
	       MAX(counts.n_served / 2, MIN(2 * counts.n_served, (unsigned)FEW));
}
