/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_stage: keeps the request's state in the guard chain until the exchange ends.
 */
#include "edge/exchange/guard/guard_stage.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/guard/auth_request.h"
#include "edge/exchange/output/bandwidth_limit.h"
#include "edge/rescue/rescue_header.h"

struct admission {
	struct guard_visit visit;
	struct exchange *x;
	struct exchange_cleanup cleanup;
	struct inquiry *inquiry; /* pending forward authentication */
	struct facts facts;
	bool open; /* not every rule has run */
};

static enum exchange_step refuse(struct exchange *x, const struct guard_refusal *refusal)
{
	unsigned status = refusal->status ? refusal->status : reason_status(refusal->reason);

	if (refusal->silent)
		return exchange_drop(x, refusal->reason);
	if (!refusal->body.len)
		return exchange_refuse_as(x, refusal->reason, status);
	x->reason = refusal->reason;
	return exchange_answer(x, status, refusal->content_type, refusal->body);
}

static enum exchange_step pass(struct exchange *x)
{
	struct guard_pace *paces = x->admission->visit.paces;

	if (paces && pace_begin(x, paces) < 0)
		return exchange_refuse(x, REASON_MEMORY);
	return STEP_NEXT;
}

static enum exchange_step act(struct exchange *x, enum guard_outcome outcome)
{
	struct admission *admission = x->admission;

	admission->open = outcome == GUARD_WAITS || outcome == GUARD_WANTS_BODY;
	switch (outcome) {
	case GUARD_WAITS:
		return STEP_WAIT;
	case GUARD_WANTS_BODY:
		return exchange_hold_body(x, admission->visit.max_body_bytes);
	case GUARD_REFUSED:
		return refuse(x, &admission->visit.refusal);
	case GUARD_PASSED:
	case GUARD_EXEMPT:
		return pass(x);
	}
	UNREACHABLE();
}

static void on_decided(struct guard_visit *visit, enum guard_outcome outcome)
{
	struct exchange *x = CONTAINER_OF(visit, struct admission, visit)->x;

	exchange_resume(x, act(x, outcome));
}

static int on_ask(struct guard_visit *visit, const struct guard_question *question)
{
	struct admission *admission = CONTAINER_OF(visit, struct admission, visit);

	if (question)
		return err_pass(inquiry_begin(admission->x, visit, question, &admission->inquiry));
	inquiry_stop(admission->inquiry);
	return 0;
}

/* Returns the name of guard `i` of the chain, or NULL past its end. */
static const char *name_at(const struct exchange *x, size_t i)
{
	const struct service_conf *service = x->service->conf;
	const struct route_conf *route = x->route->conf;

	if (i < service->n_guards)
		return service->guards[i];
	return i - service->n_guards < route->n_guards ? route->guards[i - service->n_guards]
						       : NULL;
}

struct span admission_names(const struct exchange *x)
{
	const char *name;
	size_t len = 0;

	for (size_t i = 0; (name = name_at(x, i)); i++)
		len += strlen(name) + 1;
	uint8_t *names = arena_take_bytes(x->arena, len + 1), *at = names;
	for (size_t i = 0; names && (name = name_at(x, i)); i++)
		at = mempcpy(at, name, strlen(name) + 1);
	return names ? span_of(names, len) : SPAN_NONE;
}

/* Skips the guards that the forwarding edge has run, and keeps the identity that they found. */
static void visit_continue(const struct exchange *x, struct guard_visit *visit)
{
	const char *name;

	visit->identity = x->marker->identity;
	for (size_t i = 0; i < GUARD_MAX_CHAIN && (name = name_at(x, i)); i++) {
		struct span rest = x->marker->guards, passed;

		while (span_cut(&rest, '\0', &passed))
			visit->exempt |= (uint64_t)span_eq(passed, span_str(name)) << i;
	}
}

static void cancel_guards(void *visit)
{
	guard_cancel(visit);
}

static void release_guards(void *visit)
{
	guard_leave(visit);
}

int admission_begin(struct exchange *x)
{
	struct exchange_env *env = x->env;
	struct admission *admission = ARENA_NEW(x->arena, struct admission);

	if (!admission)
		return err_new(-ENOBUFS);
	exchange_facts(x, &admission->facts);
	admission->x = x;
	admission->visit = (struct guard_visit){
		.chain = x->route->guards,
		.site = &env->guard_site,
		.facts = &admission->facts,
		.request = x->request,
		.arena = x->arena,
		.scratch = x->world->scratch,
		.decided = on_decided,
		.ask = on_ask,
	};
	if (x->marker)
		visit_continue(x, &admission->visit);
	admission->facts.identity = &admission->visit.identity;
	admission->cleanup = (struct exchange_cleanup){ .release = release_guards,
							.cancel = cancel_guards,
							.arg = &admission->visit };
	exchange_add_cleanup(x, &admission->cleanup);
	x->admission = admission;
	return 0;
}

enum exchange_step step_guard(struct exchange *x)
{
	struct guard_visit *visit = &x->admission->visit;

	visit->body = x->is_held ? x->buffer : NULL;
	visit->body_is_large = x->buffer && !x->is_held;
	return act(x, guard_admit(visit));
}

bool admission_is_open(const struct exchange *x)
{
	return x->admission && x->admission->open;
}

bool admission_takes_large(const struct exchange *x)
{
	return admission_is_open(x) && x->admission->visit.takes_large;
}

int admission_fields(const struct exchange *x, struct http_head *head)
{
	const struct guard_field *field = x->admission ? x->admission->visit.fields : NULL;
	int r = 0;

	for (; r == 0 && field; field = field->next) {
		if (!field->beside)
			http_head_remove_other(head, field->name);
		r = http_head_add_other(head, field->name, field->value);
	}
	return err_pass(r);
}

void guard_stage_describe(const struct exchange *x, struct facts *facts)
{
	if (!x->admission)
		return;
	facts->identity = &x->admission->visit.identity;
	facts->guard = x->admission->visit.noted ? x->admission->visit.noted->name : NULL;
}

const struct facts_identity *admission_identity(const struct exchange *x)
{
	return &x->admission->visit.identity;
}
