/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_client: a pending call waits for a response with its number, from the member that it went to.
 */
#include <stdio.h>

#include "cluster/rpc/rpc_priv.h"
#include "core/base/error.h"

enum { MAX_WAITING = 4096 };

struct call {
	LIST_ENTRY(call) link;
	struct calls *calls;
	uint64_t number;
	char at[VIEW_NAME_MAX];
	struct member_id peer; /* zero: this member */
	bool is_passed_on;
	struct buf unread;  /* a request to this member, until the next loop iteration */
	const char *no_way; /* to be reported in the next loop iteration */
	struct loop_timer timer;
	call_fn fn;
	void *arg;
};

/* ---- routing ---- */

static bool is_meant(const char *at, const char *name, unsigned roles)
{
	return (strcmp(at, "@gtm") == 0 && (roles & ROLE_GTM)) ||
	       (strcmp(at, "@edge") == 0 && (roles & ROLE_EDGE)) || strcmp(at, name) == 0;
}

bool calls_mean_us(const struct calls *calls, const char *at)
{
	return is_meant(at, calls->self.name, calls->self.roles);
}

/* Lower is better. Any edge can put any name into a region summary, so a certificate ranks first.
 */
static unsigned doubt_of(const struct view_member *member)
{
	return 2 * (unsigned)member->state + member->is_told;
}

/* Returns the healthiest member that matches `at`, or a reporter if `at` is NULL. Dead members
 * count too, because a drill may be simulating the failure. */
static const struct view_member *find(const struct view *view, const char *at)
{
	const struct view_member *best = NULL;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		bool fits = at ? is_meant(at, member->name, member->roles)
			       : member->post == POST_SPEAKS;

		if (fits && !member_id_equal(&member->id, &view->self) &&
		    (!best || doubt_of(member) < doubt_of(best)))
			best = member;
	}
	return best;
}

/* Returns NULL, or why the target is unreachable. */
static const char *address(const struct calls *calls, const struct call_request *request,
			   struct call_message *message, struct letter *letter)
{
	const struct view *view = *calls->home.view;
	const char *at = request->at;

	if (!view || !*calls->home.cluster)
		return "cannot be reached: this member is in no cluster";
	const struct view_member *self = view_member_by_id(view, &view->self);
	if (self && message->method != ADMIN_GET)
		message->sender = self->gossip_addr;
	if (request->peer) {
		*letter = (struct letter){ .peer = request->peer->id, .addr = request->peer->addr };
		return NULL;
	}
	const struct view_member *to = find(view, at);
	if (!to && view->is_regional) {
		if (message->method != ADMIN_GET)
			return "is outside this edge's region; connect to a GTM";
		message->onward = at;
		to = find(view, NULL);
	}
	if (!to || (message->onward && strlen(at) >= VIEW_NAME_MAX))
		return "is not a known member";
	if (to->state == MEMBER_LEFT)
		return "has left the cluster";
	if (at[0] == '@' && !member_is_live(to->state))
		return "matches no live member";
	letter->peer = to->id;
	letter->addr = to->gossip_addr;
	return NULL;
}

/* ---- one call ---- */

void call_cancel(struct call *call)
{
	if (!call)
		return;
	LIST_REMOVE(call, link);
	call->calls->n_waiting--;
	loop_timer_stop(&call->timer);
	buf_fini(&call->unread);
	free(call);
}

static void finish(struct call *call, const struct call_answer *answer)
{
	call_fn fn = call->fn;
	void *arg = call->arg;

	call_cancel(call);
	fn(answer, arg);
}

static void fail(struct call *call, int status, const char *why)
{
	CLEANUP(buf_fini) struct buf body;
	char text[256];

	buf_init(&body, 4096);
	snprintf(text, sizeof(text), "%s %s", call->at, why);
	admin_fail(&(struct admin_request){ .out = &body }, status, text);
	finish(call,
	       &(struct call_answer){ .status = status, .body = buf_span(&body), .is_json = true });
}

static void wait_ms(struct call *call, int64_t ms)
{
	loop_timer_set(&call->timer, mono_add_ms(loop_now(call->calls->home.loop), ms));
}

static void on_timer(void *arg)
{
	struct call *call = arg;
	CLEANUP(buf_fini) struct buf unread = call->unread;

	buf_init(&call->unread, LETTER_MAX_BYTES);
	if (call->no_way) {
		fail(call, 502, call->no_way);
	} else if (unread.len == 0) {
		fail(call, 504,
		     "did not answer in time: it is down, unreachable, or runs an older version");
	} else {
		wait_ms(call, CALL_TIMEOUT_MS);
		calls_read(&(struct letter){ .bytes = buf_span(&unread) }, &call->calls->self,
			   call->calls);
	}
}

static int dispatch(struct call *call, const struct call_request *request,
		    const struct admin_caller *caller)
{
	struct call_message message = { .number = call->number,
					.method = request->method,
					.target = request->target,
					.body = request->body,
					.who = caller->who,
					.may_change = caller->may_change };
	struct letter letter = { .bytes = SPAN_NONE };
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, LETTER_MAX_BYTES);
	wait_ms(call, 0);
	if (calls_mean_us(call->calls, request->at))
		return err_pass(call_encode(&message, &call->unread));
	call->no_way = address(call->calls, request, &message, &letter);
	if (call->no_way)
		return 0;
	call->peer = letter.peer;
	wait_ms(call, CALL_TIMEOUT_MS);
	int r = call_encode(&message, &bytes);
	letter.bytes = buf_span(&bytes);
	return err_pass(r < 0 ? r : cluster_send_letter(*call->calls->home.cluster, &letter));
}

static int begin(struct calls *calls, const struct call_request *request,
		 const struct admin_caller *caller, call_fn fn, void *arg, struct call **ret_call)
{
	MUST(calls->kind == CALLS_KIND && request->method);
	if (calls->n_waiting >= (caller->may_change ? MAX_WAITING : MAX_WAITING / 2))
		return err_new(-EBUSY);
	struct call *call = malloc(sizeof(*call));
	if (!call)
		return err_new(-ENOMEM);
	*call = (struct call){ .calls = calls,
			       .number = calls->next_number++,
			       .is_passed_on = caller->who != NULL,
			       .fn = fn,
			       .arg = arg };
	snprintf(call->at, sizeof(call->at), "%s", request->at);
	buf_init(&call->unread, LETTER_MAX_BYTES);
	loop_timer_init(&call->timer, calls->home.loop, on_timer, call);
	LIST_INSERT_HEAD(&calls->waiting, call, link);
	calls->n_waiting++;
	int r = dispatch(call, request, caller);
	if (r < 0) {
		call_cancel(call);
		return err_pass(r);
	}
	*ret_call = call;
	return 0;
}

int call_start(struct calls *calls, const struct call_request *request, call_fn fn, void *arg,
	       struct call **ret_call)
{
	return err_pass(begin(calls, request, &(struct admin_caller){ .may_change = true }, fn, arg,
			      ret_call));
}

int call_pass_on(struct calls *calls, const struct call_request *request,
		 const struct admin_caller *caller, call_fn fn, void *arg)
{
	struct call *call;

	MUST(caller->who[0]);
	return err_pass(begin(calls, request, caller, fn, arg, &call));
}

void calls_take_answer(struct calls *calls, const struct member_id *from,
		       const struct call_message *answer)
{
	struct call *call;

	LIST_FOREACH (call, &calls->waiting, link) {
		if (call->number != answer->number || !member_id_equal(&call->peer, from))
			continue;
		finish(call, &(struct call_answer){ answer->status, answer->body, answer->is_json,
						    answer->is_routine });
		return;
	}
}

/* ---- all calls ---- */

void calls_hang_up(void *arg)
{
	struct calls *calls = OBJ_CAST(struct calls, arg, CALLS_KIND);
	struct call *call, *next;

	calls->home.admin = NULL;
	LIST_FOREACH_SAFE (call, &calls->waiting, link, next) {
		if (call->is_passed_on)
			fail(call, 504, "had not answered when the forwarding member shut down");
	}
}

int calls_new(const struct calls_setup *setup, struct calls **ret_calls)
{
	uint64_t first; /* random, so that responses to the previous process do not match */
	int r = crypto_random(&first, sizeof(first));

	if (r < 0)
		return err_pass(r);
	struct calls *calls = OBJ_NEW(struct calls, CALLS_KIND);
	if (!calls)
		return err_new(-ENOMEM);
	calls->home = *setup;
	calls->next_number = first;
	calls->self.roles = setup->role;
	snprintf(calls->self.name, sizeof(calls->self.name), "%s", setup->node->name);
	snprintf(calls->self.region, sizeof(calls->self.region), "%s", setup->node->region);
	LIST_INIT(&calls->waiting);
	admin_set_relay(setup->admin, &(struct admin_relay){ calls_relay, calls_hang_up, calls });
	admin_share(setup->admin, "/metrics", 0);
	admin_share(setup->admin, "/audit", ROLE_GTM);
	*ret_calls = calls;
	return 0;
}

const struct calls_setup *calls_home(const struct calls *calls)
{
	return &calls->home;
}

void calls_free(struct calls *calls)
{
	struct call *call, *next;

	if (!calls)
		return;
	MUST(!calls->home.admin);
	LIST_FOREACH_SAFE (call, &calls->waiting, link, next)
		call_cancel(call);
	OBJ_FREE(calls);
}
