/* SPDX-License-Identifier: Apache-2.0
 *
 * reload_admin: the /config routes of the admin API. Even reading needs write permission, and other
 * members have no access. A configuration in a request is only checked: a reload always reads this
 * host's disk.
 */
#include "core/process/reload_priv.h"

#include "core/base/env.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/process/process.h"

enum { MAX_WAITING = 16 };

static void on_config(struct admin_request *request, void *arg)
{
	const struct reload *reload = arg;

	if (!request->caller.may_change) {
		admin_fail(request, 403,
			   "reading the configuration needs write permission: use the admin "
			   "socket, a token or a client certificate");
		return;
	}
	admin_say(request, json_pack("{s:s, s:I, s:I, s:I, s:O, s:O*}", "file", reload->path,
				     "file_stamp", (json_int_t)hash_file_stamp(reload->path, 0),
				     "program_stamp", (json_int_t)reload->program_stamp,
				     "watchdog_usec", (json_int_t)env_number("WATCHDOG_USEC"),
				     "restart_needed", reload->restart, "config",
				     admin_query(request, "brief") ? NULL : reload->tree));
}

static void say_verdict(struct admin_request *request, void *arg)
{
	const struct attempt *attempt = arg;
	json_t *verdict = json_pack("{s:s, s:b}", "file", attempt->file, "ok", attempt->r == 0);

	json_set_span(verdict, "messages", attempt->said);
	if (attempt->r == 0) {
		json_object_set(verdict, "changes", attempt->changes);
		json_object_set(verdict, "restart_needed", attempt->restart);
	} else {
		json_object_set_new(verdict, "error", json_string(reload_reason(attempt->r)));
		request->status = attempt->r > 0 ? RELOAD_STATUS_WRONG : RELOAD_STATUS_FAILED;
	}
	admin_say(request, verdict);
}

void reload_answer(struct attempt *attempt)
{
	if (attempt->later)
		admin_answer(TAKE(attempt->later), say_verdict, attempt);
}

/* NULL: an error response has been written. */
static struct attempt *attempt_for(struct reload *reload, struct admin_request *request,
				   const char *suffix, bool is_trial)
{
	if (reload->phase == RELOAD_STOPPED || reload->n_waiting >= MAX_WAITING) {
		admin_fail(request, 503,
			   reload->n_waiting ? "too many reloads are queued; try again"
					     : reload_reason(-ECANCELED));
		return NULL;
	}
	struct attempt *attempt = reload_enqueue(reload, suffix);
	if (attempt) {
		attempt->later = admin_later(request);
		attempt->is_trial = is_trial || !attempt->later;
	}
	if (attempt && attempt->later)
		return attempt;
	admin_say(request, NULL);
	return NULL;
}

static void on_check(struct admin_request *request, void *arg)
{
	struct reload *reload = arg;
	struct attempt *attempt;

	request->is_routine = true;
	attempt = attempt_for(reload, request, "", true);
	if (!attempt || !request->body.len)
		return;
	buf_init(&attempt->text, request->body.len);
	buf_add(&attempt->text, request->body);
	attempt->is_from_afar = !request->caller.is_at_socket;
}

static void on_apply(struct admin_request *request, void *arg)
{
	if (request->body.len)
		admin_fail(request, 400,
			   "a reload does not accept a configuration in the request; edit the "
			   "member's file");
	else
		(void)attempt_for(arg, request, admin_query(request, "staged") ? RELOAD_STAGED : "",
				  false);
}

int reload_pages(struct reload *reload, struct admin *admin)
{
	int r = admin_page(admin, "/config", ADMIN_GET, on_config, reload,
			   "the running configuration, with secrets hidden");

	if (r == 0)
		r = admin_page(admin, "/config/check", ADMIN_POST, on_check, reload,
			       "the changes that a reload would make, from the request body or the "
			       "member's file");
	if (r == 0)
		r = admin_page(
			admin, "/config/apply", ADMIN_POST, on_apply, reload,
			"reloads and returns the result; ?staged=1: from FILE" RELOAD_STAGED);
	return err_pass(r);
}
