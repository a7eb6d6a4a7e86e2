/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_client: builds admin API requests, and turns failures into error messages.
 */
#include "ctl/lib/admin_client.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/small_file.h"

enum { MAX_URL_BYTES = 8000, MAX_HEADER_BYTES = 1024 };

struct api_call {
	const struct api_endpoint *endpoint;
	struct http_call *fetch;
	api_done_fn fn;
	void *arg;
	bool wants_text;
};

const char *api_address(const struct api_endpoint *endpoint)
{
	return endpoint->local ? local_admin_address(endpoint->local) : endpoint->admin;
}

void path_add(struct buf *path, const char *key, const char *value)
{
	if (!value)
		return;
	buf_printf(path, "%c%s=", span_find(buf_span(path), '?') < path->len ? '&' : '?', key);
	buf_add_percent(path, span_str(value));
}

/* ---- the response ---- */

static void api_set_error(struct api_response *resp, int r, const char *address, const char *text)
{
	resp->r = r;
	snprintf(resp->error, API_ERROR_MAX, "%s: %s", address, text);
}

/* Admin handlers report a failure as {"error": …}. */
static void set_status_error(struct api_response *resp, const char *admin)
{
	const char *error = json_string_value(json_object_get(resp->json, "error"));
	int r = resp->status == 403                          ? -EACCES
		: resp->status == 502 || resp->status == 504 ? -EHOSTUNREACH
							     : -EIO;
	char text[64];

	snprintf(text, sizeof(text), "the admin endpoint answered with HTTP status %ld",
		 resp->status);
	api_set_error(resp, r, admin, error ? error : text);
}

static const char *unix_socket_of(const struct api_endpoint *endpoint)
{
	return span_starts(span_str(api_address(endpoint)), SPAN_LIT("unix:"))
		       ? api_address(endpoint) + 5
		       : NULL;
}

/* libcurl reports every unix socket failure as "Couldn't connect to server". */
static void set_connect_error(struct api_response *resp, const struct api_endpoint *endpoint,
			      const struct http_call_response *response)
{
	const char *path = unix_socket_of(endpoint);
	const char *cause = response->error ? response->error : err_text(response->r);
	const char *remedy =
		endpoint->local && !path
			? "check that the member is running and has admin.socket or admin.listen "
			  "set, and pass that address with --admin or MERIDIAN_ADMIN"
			: "check that the member is running, and --admin or MERIDIAN_ADMIN";

	if (path && response->r == -ECONNREFUSED) {
		int e = access(path, W_OK) < 0 ? errno : ECONNREFUSED;

		cause = local_admin_cause(e);
		if (e == EACCES)
			remedy = "run meridianctl as root or as the member's process.user";
	}
	resp->r = -EHOSTUNREACH;
	snprintf(resp->error, API_ERROR_MAX, "%s: no answer from the admin endpoint: %s; %s",
		 api_address(endpoint), cause, remedy);
}

/* If the default port fails, the operator needs to know why no socket was used. */
static void add_socket_hint(struct api_response *resp, const struct local_admin *local)
{
	size_t len = strlen(resp->error);

	if (local && local->hint[0] && (resp->status == 0 || resp->status == 403))
		snprintf(resp->error + len, API_ERROR_MAX - len, ". %s", local->hint);
}

static void on_api_response(const struct http_call_response *response, void *arg)
{
	CLEANUP(free_drop) struct api_call *call = arg;
	const char *admin = api_address(call->endpoint);
	struct api_response resp = { .status = response->status };
	char why[160];

	if (response->r == 0 && response->body.len)
		resp.json = call->wants_text
				    ? json_stringn_nocheck((const char *)response->body.at,
							   response->body.len)
				    : json_from(response->body, API_MAX_BYTES, why, sizeof(why));
	if (response->r < 0)
		set_connect_error(&resp, call->endpoint, response);
	else if (response->status != 200)
		set_status_error(&resp, admin);
	else if (!resp.json && response->body.len)
		api_set_error(
			&resp, -EIO, admin,
			"the response is not JSON; check that this is a Meridian admin endpoint");
	if (resp.r < 0)
		add_socket_hint(&resp, call->endpoint->local);
	call->fn(&resp, call->arg);
	json_decref(resp.json);
}

/* ---- the request ---- */

static void build_admin_url(const struct api_endpoint *endpoint, const struct api_request *req,
			    struct buf *url)
{
	bool is_named = req->at && req->at[0] != '@';

	if (unix_socket_of(endpoint))
		buf_add_str(url, "http://localhost");
	else
		buf_printf(url, "%s%s", strstr(api_address(endpoint), "://") ? "" : "http://",
			   api_address(endpoint));
	buf_add_str(url, req->path + span_ends(buf_span(url), SPAN_LIT("/")));
	path_add(url, "at", endpoint->at && !is_named ? endpoint->at : req->at);
}

/* The token must never cross a network unencrypted. */
static bool is_safe_for_token(const struct api_endpoint *endpoint)
{
	struct span admin = span_str(api_address(endpoint));
	struct addr addr;

	if (span_starts(admin, SPAN_LIT("http://")))
		admin = span_from(admin, strlen("http://"));
	return span_starts(admin, SPAN_LIT("https://")) ||
	       span_starts(admin, SPAN_LIT("localhost:")) ||
	       (addr_parse(admin, &addr) && addr_is_loopback(&addr));
}

static int build_token_header(const struct api_endpoint *endpoint, struct buf *header)
{
	if (!endpoint->token_file || !is_safe_for_token(endpoint))
		return 0;
	buf_add_str(header, "Authorization: Bearer ");
	int r = small_file_read(endpoint->token_file, header);
	header->len = MIN(span_find(buf_span(header), '\r'), span_find(buf_span(header), '\n'));
	return err_pass(r);
}

/* Names the user for the audit log. Under sudo, the socket's peer credentials show only root. */
static const char *build_from_header(char header[MAX_HEADER_BYTES])
{
	const char *user = getenv("SUDO_USER");

	user = user ? user : getenv("USER");
	snprintf(header, MAX_HEADER_BYTES, "From: %s", user ? user : "");
	header[strcspn(header, "\r\n")] = '\0';
	return header;
}

int api_start(struct http_client *client, const struct api_endpoint *endpoint,
	      const struct api_request *req, api_done_fn fn, void *arg, struct api_call **ret_call)
{
	CLEANUP(free_drop) struct api_call *call = malloc(sizeof(*call));
	CLEANUP(buf_fini) struct buf url;
	CLEANUP(buf_fini) struct buf token;
	char from[MAX_HEADER_BYTES];

	buf_init(&url, MAX_URL_BYTES);
	buf_init(&token, MAX_HEADER_BYTES);
	if (!call)
		return err_new(-ENOMEM);
	*call = (struct api_call){
		.endpoint = endpoint, .fn = fn, .arg = arg, .wants_text = req->wants_text
	};
	build_admin_url(endpoint, req, &url);
	int r = buf_text(&url) ? build_token_header(endpoint, &token) : err_new(-E2BIG);
	if (r < 0)
		return err_pass(r);
	const char *const headers[] = { build_from_header(from),
					token.len ? buf_text(&token) : NULL, NULL };
	const struct http_call_request request = {
		.url = buf_text(&url),
		.method = req->method,
		.headers = headers,
		.body = req->body,
		.unix_socket = unix_socket_of(endpoint),
		.ca_file = endpoint->ca,
		.certificate_file = endpoint->certificate,
		.key_file = endpoint->key,
		.timeout_ms = req->timeout_ms ? req->timeout_ms : API_TIMEOUT_MS,
		.max_body_bytes = API_MAX_BYTES,
		.fresh_connection = true,
	};
	r = http_call_start(client, &request, on_api_response, call, &call->fetch);
	if (r == 0)
		*ret_call = TAKE(call);
	return err_pass(r);
}

void api_cancel(struct api_call *call)
{
	if (call)
		http_call_cancel(call->fetch);
	free(call);
}

/* ---- blocking requests, each on a temporary loop ---- */

struct api_waiter {
	struct loop *loop;
	struct api_call *call;
	struct api_response *response;
};

static void on_blocking_call_done(const struct api_response *resp, void *arg)
{
	struct api_waiter *waiter = arg;

	waiter->call = NULL;
	*waiter->response = *resp;
	json_incref(resp->json);
	loop_stop(waiter->loop);
}

void api_send(const struct api_endpoint *endpoint, const struct api_request *req,
	      struct api_response *ret_resp)
{
	struct api_waiter waiter = { .response = ret_resp };
	struct http_client *client = NULL;
	int r = loop_new("ask", &waiter.loop);

	*ret_resp = (struct api_response){ .json = NULL };
	if (r == 0)
		r = http_client_new(waiter.loop, &client);
	if (r == 0)
		r = api_start(client, endpoint, req, on_blocking_call_done, &waiter, &waiter.call);
	if (r == 0)
		r = loop_run(waiter.loop);
	if (r < 0)
		api_set_error(ret_resp, -EIO, api_address(endpoint), err_text(r));
	api_cancel(waiter.call);
	if (client)
		http_client_free(client);
	loop_free(waiter.loop);
}
