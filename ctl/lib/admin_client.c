/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_client: builds admin API requests, and turns failures into error messages.
 */
#include "ctl/lib/admin_client.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/small_file.h"

enum { MAX_URL_BYTES = 8000, MAX_FIELD_BYTES = 1024 };

struct asking {
	const struct ask_door *door;
	struct http_fetch *fetch;
	ask_answer_fn fn;
	void *arg;
	bool wants_text;
};

const char *ask_address(const struct ask_door *door)
{
	return door->local ? local_admin_address(door->local) : door->admin;
}

void path_add(struct buf *path, const char *key, const char *value)
{
	if (!value)
		return;
	buf_printf(path, "%c%s=", span_find(buf_span(path), '?') < path->len ? '&' : '?', key);
	buf_add_percent(path, span_str(value));
}

/* ---- the response ---- */

static void fault(struct ask_answer *answer, int r, const char *who, const char *text)
{
	answer->r = r;
	snprintf(answer->error, ASK_ERROR_MAX, "%s: %s", who, text);
}

/* Admin handlers report a failure as {"error": …}. */
static void refused(struct ask_answer *answer, const char *admin)
{
	const char *error = json_string_value(json_object_get(answer->json, "error"));
	int r = answer->status == 403                            ? -EACCES
		: answer->status == 502 || answer->status == 504 ? -EHOSTUNREACH
								 : -EIO;
	char text[64];

	snprintf(text, sizeof(text), "the admin endpoint answered with HTTP status %ld",
		 answer->status);
	fault(answer, r, admin, error ? error : text);
}

static const char *unix_socket_of(const struct ask_door *door)
{
	return span_starts(span_str(ask_address(door)), SPAN_LIT("unix:")) ? ask_address(door) + 5
									   : NULL;
}

/* libcurl reports every unix socket failure as "Couldn't connect to server". */
static void unreachable(struct ask_answer *answer, const struct ask_door *door,
			const struct fetch_response *response)
{
	const char *path = unix_socket_of(door);
	const char *cause = response->error ? response->error : err_text(response->r);
	const char *remedy =
		door->local && !path
			? "check that the member is running and has admin.socket or admin.listen "
			  "set, and pass that address with --admin or MERIDIAN_ADMIN"
			: "check that the member is running, and --admin or MERIDIAN_ADMIN";

	if (path && response->r == -ECONNREFUSED) {
		int e = access(path, W_OK) < 0 ? errno : ECONNREFUSED;

		cause = local_admin_cause(e);
		if (e == EACCES)
			remedy = "run meridianctl as root or as the member's process.user";
	}
	answer->r = -EHOSTUNREACH;
	snprintf(answer->error, ASK_ERROR_MAX, "%s: no answer from the admin endpoint: %s; %s",
		 ask_address(door), cause, remedy);
}

/* If the default port fails, the operator needs to know why no socket was used. */
static void add_local_note(struct ask_answer *answer, const struct local_admin *local)
{
	size_t len = strlen(answer->error);

	if (local && local->note[0] && (answer->status == 0 || answer->status == 403))
		snprintf(answer->error + len, ASK_ERROR_MAX - len, ". %s", local->note);
}

static void on_fetched(const struct fetch_response *response, void *arg)
{
	CLEANUP(free_drop) struct asking *asking = arg;
	const char *admin = ask_address(asking->door);
	struct ask_answer answer = { .status = response->status };
	char why[160];

	if (response->r == 0 && response->body.len)
		answer.json = asking->wants_text
				      ? json_stringn_nocheck((const char *)response->body.at,
							     response->body.len)
				      : json_from(response->body, ASK_MAX_BYTES, why, sizeof(why));
	if (response->r < 0)
		unreachable(&answer, asking->door, response);
	else if (response->status != 200)
		refused(&answer, admin);
	else if (!answer.json && response->body.len)
		fault(&answer, -EIO, admin,
		      "the response is not JSON; check that this is a Meridian admin endpoint");
	if (answer.r < 0)
		add_local_note(&answer, asking->door->local);
	asking->fn(&answer, asking->arg);
	json_decref(answer.json);
}

/* ---- the request ---- */

static void url_compose(const struct ask_door *door, const struct ask *ask, struct buf *url)
{
	bool is_named = ask->at && ask->at[0] != '@';

	if (unix_socket_of(door))
		buf_add_str(url, "http://localhost");
	else
		buf_printf(url, "%s%s", strstr(ask_address(door), "://") ? "" : "http://",
			   ask_address(door));
	buf_add_str(url, ask->path + span_ends(buf_span(url), SPAN_LIT("/")));
	path_add(url, "at", door->at && !is_named ? door->at : ask->at);
}

/* The token must never cross a network unencrypted. */
static bool is_private(const struct ask_door *door)
{
	struct span admin = span_str(ask_address(door));
	struct addr addr;

	if (span_starts(admin, SPAN_LIT("http://")))
		admin = span_from(admin, strlen("http://"));
	return span_starts(admin, SPAN_LIT("https://")) ||
	       span_starts(admin, SPAN_LIT("localhost:")) ||
	       (addr_parse(admin, &addr) && addr_is_loopback(&addr));
}

static int token_compose(const struct ask_door *door, struct buf *field)
{
	if (!door->token_file || !is_private(door))
		return 0;
	buf_add_str(field, "Authorization: Bearer ");
	int r = small_file_read(door->token_file, field);
	field->len = MIN(span_find(buf_span(field), '\r'), span_find(buf_span(field), '\n'));
	return err_pass(r);
}

/* Names the user for the audit log. Under sudo, the socket's peer credentials show only root. */
static const char *from_compose(char field[MAX_FIELD_BYTES])
{
	const char *user = getenv("SUDO_USER");

	user = user ? user : getenv("USER");
	snprintf(field, MAX_FIELD_BYTES, "From: %s", user ? user : "");
	field[strcspn(field, "\r\n")] = '\0';
	return field;
}

int ask_start(struct fetcher *fetcher, const struct ask_door *door, const struct ask *ask,
	      ask_answer_fn fn, void *arg, struct asking **ret_asking)
{
	CLEANUP(free_drop) struct asking *asking = malloc(sizeof(*asking));
	CLEANUP(buf_fini) struct buf url;
	CLEANUP(buf_fini) struct buf token;
	char from[MAX_FIELD_BYTES];

	buf_init(&url, MAX_URL_BYTES);
	buf_init(&token, MAX_FIELD_BYTES);
	if (!asking)
		return err_new(-ENOMEM);
	*asking = (struct asking){
		.door = door, .fn = fn, .arg = arg, .wants_text = ask->wants_text
	};
	url_compose(door, ask, &url);
	int r = buf_text(&url) ? token_compose(door, &token) : err_new(-E2BIG);
	if (r < 0)
		return err_pass(r);
	const char *const headers[] = { from_compose(from), token.len ? buf_text(&token) : NULL,
					NULL };
	const struct fetch_request request = {
		.url = buf_text(&url),
		.method = ask->method,
		.headers = headers,
		.body = ask->body,
		.unix_socket = unix_socket_of(door),
		.ca_file = door->ca,
		.certificate_file = door->certificate,
		.key_file = door->key,
		.timeout_ms = ask->timeout_ms ? ask->timeout_ms : ASK_TIMEOUT_MS,
		.max_body_bytes = ASK_MAX_BYTES,
		.fresh_connection = true,
	};
	r = fetch_start(fetcher, &request, on_fetched, asking, &asking->fetch);
	if (r == 0)
		*ret_asking = TAKE(asking);
	return err_pass(r);
}

void ask_cancel(struct asking *asking)
{
	if (asking)
		fetch_cancel(asking->fetch);
	free(asking);
}

/* ---- blocking requests, each on a temporary loop ---- */

struct waiting {
	struct loop *loop;
	struct asking *asking;
	struct ask_answer *answer;
};

static void on_awaited(const struct ask_answer *answer, void *arg)
{
	struct waiting *waiting = arg;

	waiting->asking = NULL;
	*waiting->answer = *answer;
	json_incref(answer->json);
	loop_stop(waiting->loop);
}

void ask_admin(const struct ask_door *door, const struct ask *ask, struct ask_answer *ret_answer)
{
	struct waiting waiting = { .answer = ret_answer };
	struct fetcher *fetcher = NULL;
	int r = loop_new("ask", &waiting.loop);

	*ret_answer = (struct ask_answer){ .json = NULL };
	if (r == 0)
		r = fetcher_new(waiting.loop, &fetcher);
	if (r == 0)
		r = ask_start(fetcher, door, ask, on_awaited, &waiting, &waiting.asking);
	if (r == 0)
		r = loop_run(waiting.loop);
	if (r < 0)
		fault(ret_answer, -EIO, ask_address(door), err_text(r));
	ask_cancel(waiting.asking);
	if (fetcher)
		fetcher_free(fetcher);
	loop_free(waiting.loop);
}
