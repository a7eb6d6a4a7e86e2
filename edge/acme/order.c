/* SPDX-License-Identifier: Apache-2.0
 *
 * order: each step takes a reply, and posts a request with the step that is to take the next. They
 * stand in the order in which they run. The account is asked for each time: for a key that it
 * knows, the authority names the one that there is (7.3.1), so the key is all that we keep.
 */
#include "edge/acme/order.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/error.h"
#include "edge/acme/bundle.h"
#include "edge/acme/objects.h"
#include "edge/acme/session.h"

#define ORDER_KIND OBJ_KIND('a', 'c', 'o', 'r')

enum { MAX_POLL_S = 10 };

typedef void step_fn(struct acme_order *order, const struct acme_reply *reply);
static step_fn step_account, step_placed, step_offered, step_begun, step_judged, step_order,
	step_chain;

/* An authorization that is not valid yet. */
struct task {
	const char *url;         /* in order->placed */
	json_t *json;            /* a reference */
	struct acme_offer offer; /* in that */
	char answer[ACME_ANSWER_TEXT];
};

struct acme_order {
	uint32_t kind;
	const struct acme_conf *conf;
	const struct acme_certificate_conf *wanted;
	struct jws_key *key;
	struct acme_session *session;
	step_fn *step;
	char url[FETCH_FIELD_TEXT];
	json_t *placed; /* the order as it was at first */
	struct task tasks[ACME_MAX_HOSTS];
	size_t n_tasks;
	size_t at; /* of the authorizations, then of the tasks */
	int64_t poll_s;
	struct acme_progress progress;
};

__attribute__((format(printf, 2, 3))) static void fail(struct acme_order *order, const char *fmt,
						       ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(order->progress.problem, sizeof(order->progress.problem), fmt, args);
	va_end(args);
	order->progress.state = ACME_ORDER_FAILED;
}

/* The payload is moved; NULL: there was no memory for it. */
static void post(struct acme_order *order, const char *url, json_t *payload, step_fn *step)
{
	order->step = step;
	order->poll_s = 0;
	if (payload)
		acme_session_post(order->session, url, payload, 0);
	else
		fail(order, "out of memory");
}

static void get(struct acme_order *order, const char *url, step_fn *step)
{
	order->step = step;
	order->poll_s = 0;
	acme_session_post(order->session, url, NULL, 0);
}

static void get_again(struct acme_order *order, const char *url)
{
	order->poll_s = MIN(order->poll_s + 1, MAX_POLL_S);
	acme_session_post(order->session, url, NULL,
			  MAX(order->poll_s, order->progress.retry_after_s));
}

/* ---- account and order ---------------------------------------------------------------------- */

static void step_directory(struct acme_order *order, const struct acme_reply *reply)
{
	const char *contact = order->conf->contact;

	(void)reply;
	post(order, acme_session_url(order->session, "newAccount"),
	     json_pack("{s:b, s:o*}", "termsOfServiceAgreed", order->conf->agree_to_terms,
		       "contact", contact ? json_pack("[s+]", "mailto:", contact) : NULL),
	     step_account);
}

static void step_account(struct acme_order *order, const struct acme_reply *reply)
{
	if (!reply->location[0] || !acme_has_status(reply->json, "valid")) {
		fail(order, "the account is \"%s\": remove %s for a new one",
		     acme_text(reply->json, "status"), order->wanted->account_file);
		return;
	}
	acme_session_set_account(order->session, reply->location);
	json_t *hosts = json_array();
	for (size_t i = 0; i < order->wanted->n_hosts; i++)
		json_array_append_new(hosts, json_pack("{s:s, s:s}", "type", "dns", "value",
						       order->wanted->hosts[i]));
	post(order, acme_session_url(order->session, "newOrder"),
	     json_pack("{s:o}", "identifiers", hosts), step_placed);
}

/* NULL: behind the last. */
static const char *authorization_url(const struct acme_order *order)
{
	return json_string_value(
		json_array_get(json_object_get(order->placed, "authorizations"), order->at));
}

static void halt(struct acme_order *order)
{
	for (size_t i = 0; i < order->n_tasks; i++) {
		order->progress.challenges[i] = (struct acme_challenge){
			.id = order->wanted->id,
			.kind = (enum acme_kind)order->wanted->challenge,
			.word = ACME_ASKED,
			.host = order->tasks[i].offer.host,
			.answer = order->tasks[i].answer,
		};
	}
	order->progress.n_challenges = order->n_tasks;
	order->progress.state = ACME_ORDER_HALTED;
}

static void offers_go_on(struct acme_order *order)
{
	if (order->at < ACME_MAX_HOSTS && authorization_url(order))
		get(order, authorization_url(order), step_offered);
	else if (order->n_tasks)
		halt(order);
	else
		get(order, order->url, step_order);
}

static void step_placed(struct acme_order *order, const struct acme_reply *reply)
{
	snprintf(order->url, sizeof(order->url), "%s", reply->location);
	order->placed = json_incref(reply->json);
	offers_go_on(order);
}

/* ---- challenges (8.1, 8.3, 8.4) ------------------------------------------------------------- */

static bool task_add(struct acme_order *order, json_t *authorization)
{
	enum acme_kind kind = (enum acme_kind)order->wanted->challenge;
	struct task *task = &order->tasks[order->n_tasks++];

	task->url = authorization_url(order);
	task->json = json_incref(authorization);
	if (!acme_offer_read(authorization, kind, &task->offer) ||
	    !acme_certificate_has(order->wanted, task->offer.host)) {
		fail(order, "the authority offers no %s that we can answer for \"%s\"",
		     acme_kind_name(kind), task->offer.host);
		return false;
	}
	snprintf(task->answer, sizeof(task->answer), "%s.%s", task->offer.token,
		 jws_key_thumbprint(order->key));
	int r = kind == ACME_DNS_01 ? jws_digest(span_str(task->answer), task->answer) : 0;
	if (r < 0)
		fail(order, "%s", err_text(r));
	return r == 0;
}

static void step_offered(struct acme_order *order, const struct acme_reply *reply)
{
	if (!acme_has_status(reply->json, "valid") && !task_add(order, reply->json))
		return;
	order->at++;
	offers_go_on(order);
}

/* All are begun before the first is waited for. */
static void step_begun(struct acme_order *order, const struct acme_reply *reply)
{
	(void)reply;
	while (order->at < order->n_tasks) {
		const struct acme_offer *offer = &order->tasks[order->at++].offer;
		if (offer->is_pending) {
			post(order, offer->url, json_object(), step_begun);
			return;
		}
	}
	order->at = 0;
	get(order, order->tasks[0].url, step_judged);
}

void acme_order_resume(struct acme_order *order)
{
	MUST(order->kind == ORDER_KIND && order->progress.state == ACME_ORDER_HALTED);
	order->progress.state = ACME_ORDER_BUSY;
	order->at = 0;
	step_begun(order, NULL);
}

static void step_judged(struct acme_order *order, const struct acme_reply *reply)
{
	struct acme_offer offer;

	if (acme_has_status(reply->json, "pending")) {
		get_again(order, order->tasks[order->at].url);
	} else if (!acme_has_status(reply->json, "valid")) {
		acme_offer_read(reply->json, (enum acme_kind)order->wanted->challenge, &offer);
		fail(order, "%s was not validated: %s: %s", offer.host,
		     acme_problem_type(offer.problem), acme_text(offer.problem, "detail"));
	} else if (++order->at < order->n_tasks) {
		get(order, order->tasks[order->at].url, step_judged);
	} else {
		get(order, order->url, step_order);
	}
}

/* ---- the certificate ------------------------------------------------------------------------ */

static void finalize(struct acme_order *order, const char *url)
{
	struct buf *bundle = &order->progress.bundle;
	CLEANUP(buf_fini) struct buf der, text;

	buf_init(&der, BUNDLE_MAX_BYTES);
	buf_init(&text, BUNDLE_MAX_BYTES);
	int r = bundle_add_key(bundle);
	if (r == 0)
		r = bundle_request(buf_span(bundle), order->wanted, &der);
	if (r < 0) {
		fail(order, "no key could be made: %s", err_text(r));
		return;
	}
	jws_add_base64url(&text, buf_span(&der));
	post(order, url, json_pack("{s:s}", "csr", buf_text(&text)), step_order);
}

static void step_order(struct acme_order *order, const struct acme_reply *reply)
{
	const json_t *json = reply->json, *problem = json_object_get(json, "error");
	bool is_ready = acme_has_status(json, "ready"), is_finalized = order->progress.bundle.len;

	if (is_ready && !is_finalized)
		finalize(order, acme_text(json, "finalize"));
	else if (is_ready || acme_has_status(json, "pending") ||
		 acme_has_status(json, "processing"))
		get_again(order, order->url);
	else if (acme_has_status(json, "valid") && is_finalized)
		get(order, acme_text(json, "certificate"), step_chain);
	else
		fail(order, "the order is \"%s\": %s: %s", acme_text(json, "status"),
		     acme_problem_type(problem), acme_text(problem, "detail"));
}

static void step_chain(struct acme_order *order, const struct acme_reply *reply)
{
	buf_add(&order->progress.bundle, reply->body);
	order->progress.state = ACME_ORDER_ISSUED;
}

/* ---- its life ------------------------------------------------------------------------------- */

static void on_reply(const struct acme_reply *reply, void *arg)
{
	struct acme_order *order = OBJ_CAST(struct acme_order, arg, ORDER_KIND);

	MUST(order->progress.state == ACME_ORDER_BUSY);
	order->progress.retry_after_s = reply->retry_after_s;
	if (reply->problem)
		fail(order, "%s", reply->problem);
	else
		order->step(order, reply);
}

int acme_order_new(struct loop *loop, const struct acme_conf *conf,
		   const struct acme_certificate_conf *wanted, struct span account_key,
		   struct acme_order **ret_order)
{
	struct acme_order *order = OBJ_NEW(struct acme_order, ORDER_KIND);

	if (!order)
		return err_new(-ENOMEM);
	order->conf = conf;
	order->wanted = wanted;
	order->step = step_directory;
	bundle_init(&order->progress.bundle);
	int r = jws_key_new(account_key, &order->key);
	const struct acme_session_setup setup = { loop, conf, order->key, on_reply, order };
	if (r == 0)
		r = acme_session_new(&setup, &order->session);
	if (r < 0) {
		acme_order_free(order);
		return err_pass(r);
	}
	*ret_order = order;
	return 0;
}

void acme_order_free(struct acme_order *order)
{
	if (!order)
		return;
	acme_session_free(order->session);
	jws_key_free(order->key);
	json_decref(order->placed);
	for (size_t i = 0; i < order->n_tasks; i++)
		json_decref(order->tasks[i].json);
	bundle_fini(&order->progress.bundle);
	OBJ_FREE(order);
}

const struct acme_progress *acme_order_progress(const struct acme_order *order)
{
	return &order->progress;
}
