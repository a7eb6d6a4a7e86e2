/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_server: serves admin requests from other members, and forwards those of operators and of
 * edges that gossip only in their region.
 */
#include <stdio.h>

#include "cluster/rpc/rpc_priv.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum {
	MAX_OWED_MS = 2000,
	/* higher, so that a heavy reader gets a 503 and can still write */
	MAX_OWED_BY_ONE_MS = 3000,
};

/* ---- from an operator ---- */

static void say_answer(struct admin_request *request, void *arg)
{
	const struct call_answer *answer = arg;

	request->status = answer->status;
	/* The body comes from another member, so it never gets a type that a browser would execute.
	 */
	request->content_type = answer->is_json ? "application/json" : NULL;
	request->is_routine = answer->is_routine;
	buf_add(request->out, answer->body);
}

static void on_relayed(const struct call_answer *answer, void *later)
{
	struct call_answer copy = *answer;

	admin_answer(later, say_answer, &copy);
}

static const struct call_answer *failure(int r)
{
	static const char large[] = "{\"error\":\"too large to forward between members; connect to "
				    "that member's own admin endpoint\"}";
	static const char busy[] = "{\"error\":\"too many requests between members; try again\"}";
	static const struct call_answer answers[] = {
		{ 503, { (const uint8_t *)busy, sizeof(busy) - 1 }, true, false },
		{ 502, { (const uint8_t *)large, sizeof(large) - 1 }, true, false },
	};

	return &answers[r == -EMSGSIZE];
}

bool calls_relay(struct admin_request *request, const char *at, void *arg)
{
	struct calls *calls = OBJ_CAST(struct calls, arg, CALLS_KIND);
	const struct call_request call = { at, request->method, request->target,
					   .body = request->body };

	if (calls_mean_us(calls, at))
		return false;
	struct admin_later *later = admin_later(request);
	if (!later) {
		admin_fail(request, 500, "out of memory");
		return true;
	}
	int r = call_pass_on(calls, &call, &request->caller, on_relayed, later);
	if (r < 0)
		on_relayed(failure(r), later);
	return true;
}

/* ---- from a member ---- */

struct way_back {
	struct calls *calls;
	uint64_t number;
	struct letter letter;
	bool is_ours;
};

static int send_back(struct way_back *way, const struct call_answer *answer)
{
	const struct call_message message = { .number = way->number,
					      .status = answer->status,
					      .body = answer->body,
					      .is_json = answer->is_json,
					      .is_routine = answer->is_routine };
	struct cluster *cluster = *way->calls->home.cluster;
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, LETTER_MAX_BYTES);
	if (!way->calls->home.admin)
		return 0; /* the program is shutting down */
	if (way->is_ours) {
		calls_take_answer(way->calls, &way->letter.peer, &message);
		return 0;
	}
	int r = call_encode(&message, &bytes);
	way->letter.bytes = buf_span(&bytes);
	return err_pass(r == 0 && cluster ? cluster_send_letter(cluster, &way->letter) : r);
}

/* Frees `route`. */
static void on_answer(const struct call_answer *answer, void *way)
{
	int r = send_back(way, answer);

	if (r < 0)
		(void)send_back(way, failure(r));
	free(way);
}

static void on_served(struct admin_request *request, void *way)
{
	bool is_json = span_eq(span_str(request->content_type), SPAN_LIT("application/json"));

	on_answer(&(struct call_answer){ request->status, buf_span(request->out), is_json,
					 request->is_routine },
		  way);
}

static void serve(struct way_back *way, const struct certificate *from,
		  const struct call_message *message)
{
	bool for_itself = !message->who[0];
	char who[ADMIN_WHO_MAX];

	snprintf(who, sizeof(who), "%.180s%s%s", message->who, for_itself ? "" : " through ",
		 from->name);
	if (message->onward[0]) { /* it gets none of this member's permissions */
		const struct call_request call = { .at = message->onward,
						   .method = ADMIN_GET,
						   .target = message->target };
		int r = call_pass_on(way->calls, &call, &(struct admin_caller){ .who = who },
				     on_answer, way);

		if (r < 0)
			on_answer(failure(r), way);
		return;
	}
	struct call_peer peer = { .id = from->id, .addr = message->sender };
	snprintf(peer.name, sizeof(peer.name), "%s", from->name);
	const struct admin_request request = {
		.caller = { .who = who,
			    .may_change = message->may_change,
			    .roles = from->roles,
			    .peer = peer.addr.len ? &peer : NULL,
			    .member = for_itself ? from->name : NULL,
			    .region = for_itself ? from->region : NULL },
		.method = message->method,
		.target = message->target,
		.body = message->body,
		.reply = on_served,
		.reply_arg = way,
	};
	admin_serve(way->calls->home.admin, &request);
}

/* Reads get at most half of this thread's time, which also runs health checks or steering. */
static bool has_time(const struct calls *calls, const struct call_message *message)
{
	return message->method != ADMIN_GET ||
	       mono_diff_ms(calls->owed_until, mono_read()) < MAX_OWED_MS;
}

static void owe(mono_t *until, mono_t began)
{
	until->ns = mono_max(*until, began).ns + 2 * (mono_read().ns - began.ns);
}

static void read_letter(struct calls *calls, const struct letter *letter,
			const struct certificate *from)
{
	CLEANUP(door_fini) struct door door;
	struct call_message message;
	mono_t began = mono_read();

	door_init(&door, LETTER_MAX_BYTES);
	if (!calls->home.admin || !call_decode(&door, letter->bytes, &message))
		return;
	if (!message.method) {
		calls_take_answer(calls, &letter->peer, &message);
		return;
	}
	struct way_back *way = malloc(sizeof(*way));
	if (!way)
		return;
	*way = (struct way_back){ calls, message.number, *letter, from == &calls->self };
	if (!has_time(calls, &message)) {
		on_answer(failure(-EBUSY), way);
		return;
	}
	serve(way, from, &message);
	owe(&calls->owed_until, began);
}

/* A new member replaces the one with the smallest debt. */
static struct debtor *debtor_of(struct calls *calls, const struct member_id *id)
{
	struct debtor *least = &calls->debtors[0];

	for (size_t i = 0; i < ARRAY_LEN(calls->debtors); i++) {
		if (member_id_equal(&calls->debtors[i].id, id))
			return &calls->debtors[i];
		if (mono_before(calls->debtors[i].owed_until, least->owed_until))
			least = &calls->debtors[i];
	}
	*least = (struct debtor){ .id = *id };
	return least;
}

/* A small message can take milliseconds before it turns out to be refused or unsolicited. Each
 * member therefore gets at most half of the thread's time, whatever it sends. */
void calls_read(const struct letter *letter, const struct certificate *from, void *arg)
{
	struct calls *calls = OBJ_CAST(struct calls, arg, CALLS_KIND);
	struct debtor *debtor = debtor_of(calls, &letter->peer);
	mono_t began = mono_read();

	if (from != &calls->self && mono_diff_ms(debtor->owed_until, began) >= MAX_OWED_BY_ONE_MS) {
		LOG_WARN("cluster.calls_dropped", kv_str("member", from->name));
		return;
	}
	read_letter(calls, letter, from);
	owe(&debtor->owed_until, began);
}
