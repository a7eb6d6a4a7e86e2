/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd_revision_pointer: uses etcd's v3 JSON gateway, in which keys and values are base64, numbers
 * are strings, and defaults are omitted. Reads are linearizable, which is etcd's default.
 */
#include "ctl/rollout/etcd_revision_pointer.h"

#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/plain_text.h"

enum { ETCD_TIMEOUT_MS = 5000, ETCD_MAX_RESPONSE_BYTES = 64 << 10, ETCD_MAX_LOGINS = 3 };

/* The gateway's `code`. etcd has executed no request that fails with one of these. */
enum {
	GRPC_INVALID_ARGUMENT = 3, /* a wrong password, or a token that is missing or outdated */
	GRPC_PERMISSION_DENIED = 7,
	GRPC_FAILED_PRECONDITION = 9, /* of a login: authentication is not enabled */
	GRPC_UNAUTHENTICATED = 16,
};

struct etcd_error {
	long long code;     /* 0: none */
	const char *remedy; /* NULL unless etcd has denied access */
	char text[API_ERROR_MAX];
};

struct pointer_call {
	struct loop *loop;
	bool has_certificate;
	json_t *json; /* NULL: it failed */
	struct etcd_error *error;
};

static void on_pointer_response(const struct http_call_response *response, void *arg)
{
	struct pointer_call *call = arg;
	struct etcd_error *error = call->error;
	char why[160];
	CLEANUP(json_drop)
	json_t *json = json_from(response->body, ETCD_MAX_RESPONSE_BYTES, why, sizeof(why));

	if (response->r < 0) {
		snprintf(error->text, sizeof(error->text), "%.400s",
			 response->error ? response->error : err_text(response->r));
	} else if (response->status == 200 && json_object_get(json, "header")) {
		call->json = TAKE(json);
	} else if (response->status == 400 && !json && call->has_certificate) {
		snprintf(error->text, sizeof(error->text),
			 "status 400: the client certificate probably has a common name");
		error->remedy =
			"With authentication, etcd's JSON gateway needs a certificate without one";
	} else {
		error->code = number_at(json, "code");
		snprintf(error->text, sizeof(error->text), "status %ld: %.400s", response->status,
			 json_object_get(json, "message")
				 ? string_at(json, "message")
				 : "not the JSON gateway of etcd 3.4 or later");
	}
	loop_stop(call->loop);
}

/* Blocks. `header` may be NULL. The caller owns the result. NULL: `reterr` has the cause. */
static json_t *send_to_etcd(const struct revision_pointer *pointer, const char *method,
			    const char *header, const json_t *body, struct etcd_error *reterr)
{
	const struct pointer_conf *conf = pointer->conf;
	struct span base = span_str(conf->endpoints[pointer->endpoint]);
	struct pointer_call call = { .has_certificate = conf->certificate != NULL,
				     .error = reterr };
	struct http_client *client = NULL;
	struct http_call *pending;
	const char *const headers[] = { header, NULL };
	CLEANUP(secret_buf_fini) struct buf url, text;

	*reterr = (struct etcd_error){ .code = 0 };
	buf_init(&url, COMMAND_MAX_PATH_BYTES);
	buf_init(&text, ETCD_MAX_RESPONSE_BYTES);
	base.len -= span_ends(base, SPAN_LIT("/"));
	buf_printf(&url, "%.*s/v3/%s", SPAN_FMT(base), method);
	json_into(&text, body);
	const struct http_call_request request = { .url = buf_text(&url),
						   .method = "POST",
						   .headers = headers,
						   .body = buf_span(&text),
						   .ca_file = conf->ca,
						   .certificate_file = conf->certificate,
						   .key_file = conf->client_key,
						   .timeout_ms = ETCD_TIMEOUT_MS,
						   .max_body_bytes = ETCD_MAX_RESPONSE_BYTES };
	int r = request.url && !text.failed ? loop_new("etcd", &call.loop) : -ENOMEM;
	if (r == 0)
		r = http_client_new(call.loop, &client);
	if (r == 0)
		r = http_call_start(client, &request, on_pointer_response, &call, &pending);
	if (r == 0)
		r = loop_run(call.loop);
	if (client)
		http_client_free(client);
	loop_free(call.loop);
	if (r < 0)
		snprintf(reterr->text, sizeof(reterr->text), "%.400s", err_text(r));
	return call.json;
}

/* Leaves `header` empty if etcd needs no login, so that a user can be set before it does. */
static bool log_in_to_etcd(const struct revision_pointer *pointer, struct buf *header,
			   struct etcd_error *reterr)
{
	CLEANUP(json_drop)
	json_t *login =
		json_pack("{s:s, s:s}", "name", pointer->user, "password", pointer->password);
	CLEANUP(json_drop)
	json_t *response = send_to_etcd(pointer, "auth/authenticate", NULL, login, reterr);

	buf_reset(header);
	if (response)
		text_add_after(header, "Authorization: ", string_at(response, "token"));
	if (reterr->code == GRPC_INVALID_ARGUMENT)
		reterr->remedy = "The password is wrong, or etcd has no such user";
	return response || reterr->code == GRPC_FAILED_PRECONDITION;
}

/* Each request has its own login, because a token can expire or be unknown to the next endpoint.
 * etcd has not executed a request whose token it rejects, so that one is safe to repeat. */
static json_t *post_to_etcd(const struct revision_pointer *pointer, const char *method,
			    const json_t *body, struct etcd_error *reterr)
{
	CLEANUP(secret_buf_fini) struct buf header;

	buf_init(&header, SIZE_MAX);
	for (int i = 0; i < ETCD_MAX_LOGINS; i++) {
		if (pointer->user && !log_in_to_etcd(pointer, &header, reterr))
			return NULL;
		json_t *response = send_to_etcd(
			pointer, method, header.len ? buf_text(&header) : NULL, body, reterr);
		if (reterr->code == GRPC_PERMISSION_DENIED)
			reterr->remedy =
				"Grant one of the user's roles readwrite permission on that key";
		if (reterr->code != GRPC_UNAUTHENTICATED && reterr->code != GRPC_INVALID_ARGUMENT)
			return response;
		if (!pointer->user) {
			reterr->remedy =
				"etcd requires a login: set `etcd.user` and `etcd.password_file` "
				"in "
				"rollout.yaml, or MERIDIAN_ETCD_USER and MERIDIAN_ETCD_PASSWORD";
			return NULL;
		}
	}
	return NULL;
}

/* For requests that are safe to repeat. */
static json_t *post_to_any_etcd(struct revision_pointer *pointer, const char *method,
				const json_t *body, struct etcd_error *reterr)
{
	json_t *response = post_to_etcd(pointer, method, body, reterr);

	for (size_t i = 1; !response && !reterr->remedy && i < pointer->conf->n_endpoints; i++) {
		pointer->endpoint = (pointer->endpoint + 1) % pointer->conf->n_endpoints;
		response = post_to_etcd(pointer, method, body, reterr);
	}
	return response;
}

static const char *nonempty_variable(const char *name)
{
	const char *value = getenv(name);

	return value && value[0] ? value : NULL;
}

/* The environment takes precedence, because an undo cannot edit the revision's rollout.yaml. */
static int load_etcd_login(struct revision_pointer *pointer, struct ctl *ctl)
{
	const struct pointer_conf *conf = pointer->conf;
	struct span password = span_str(nonempty_variable("MERIDIAN_ETCD_PASSWORD")
						?: nonempty_variable(conf->password_variable));
	CLEANUP(secret_buf_fini) struct buf file;

	buf_init(&file, ETCD_MAX_RESPONSE_BYTES);
	pointer->user = nonempty_variable("MERIDIAN_ETCD_USER") ?: conf->user;
	if (!pointer->user)
		return COMMAND_OK;
	if (pointer->is_foreign && !nonempty_variable("MERIDIAN_ETCD_PASSWORD")) {
		command_warn(
			ctl,
			"another operator's key with limited scopes may have chosen this "
			"revision's etcd endpoints and password source; if you trust them, set "
			"MERIDIAN_ETCD_PASSWORD, or else use --etcd off");
		return COMMAND_CONFIG;
	}
	if (!password.len && conf->password_file) {
		int r = small_file_check_regular(conf->password_file);

		r = r < 0 ? r : small_file_read(conf->password_file, &file);
		if (r < 0)
			return command_fail(ctl, COMMAND_CONFIG,
					    "cannot read the etcd password from %s: %s; correct "
					    "`etcd.password_file`, or set MERIDIAN_ETCD_PASSWORD",
					    conf->password_file,
					    r == -ENOTSUP ? "not a regular file" : err_text(r));
		password = span_skip_bom(buf_span(&file));
		password.len = MIN(span_find(password, '\r'), span_find(password, '\n'));
	}
	if (!password.len)
		return command_fail(
			ctl, COMMAND_CONFIG,
			"the etcd user %s has no password; set the environment variable "
			"%s, or put it in the file that `etcd.password_file` names",
			pointer->user,
			conf->password ? conf->password_variable : "MERIDIAN_ETCD_PASSWORD");
	CLEANUP(json_drop)
	json_t *utf8 = json_pack("[s, s%]", pointer->user, password.at, password.len);
	if (!utf8 || password.len >= sizeof(pointer->password))
		return command_fail(ctl, COMMAND_CONFIG,
				    "the etcd user and password must be UTF-8, and the password at "
				    "most %d bytes",
				    POINTER_PASSWORD_MAX - 1);
	snprintf(pointer->password, sizeof(pointer->password), "%.*s", SPAN_FMT(password));
	return COMMAND_OK;
}

static json_t *base64_json(const char *text)
{
	char encoded[CRYPTO_BASE64_BYTES(POINTER_KEY_MAX_BYTES)];

	crypto_base64(span_first(span_str(text), POINTER_KEY_MAX_BYTES), encoded);
	return json_string(encoded);
}

/* If `compare` holds, sets the key, or deletes it if `value` is empty. Consumes `compare`. */
static json_t *pointer_transaction(const struct pointer_conf *conf, json_t *compare,
				   const char *value)
{
	json_t *change = json_pack("{s:o, s:o*}", "key", base64_json(conf->key), "value",
				   value[0] ? base64_json(value) : NULL);

	json_object_set_new(compare, "key", base64_json(conf->key));
	json_object_set_new(compare, "result", json_string("EQUAL"));
	return json_pack("{s:[o], s:[{s:o}]}", "compare", compare, "success",
			 value[0] ? "request_put" : "request_delete_range", change);
}

void revision_pointer_release(struct revision_pointer *pointer, struct ctl *ctl)
{
	struct etcd_error error;

	if (!pointer->conf->set)
		return;
	json_t *compare =
		json_pack("{s:s, s:o}", "target", "VALUE", "value", base64_json(pointer->claimed));
	CLEANUP(json_drop)
	json_t *body = pointer_transaction(pointer->conf, compare, pointer->previous);
	CLEANUP(json_drop) json_t *response = post_to_any_etcd(pointer, "kv/txn", body, &error);
	if (!response)
		command_warn(
			ctl,
			"warning: cannot move the pointer in etcd back: %s; the next rollout may "
			"need --reset-pointer",
			error.text);
}

/* Sets `previous`, and returns the ID. 0: the value is not an ID. */
static uint64_t read_pointer_value(struct revision_pointer *pointer, const json_t *pair)
{
	struct span text = span_str(string_at(pair, "value"));
	uint8_t bytes[2 * POINTER_VALUE_MAX];
	uint64_t id;
	size_t len;

	if (text.len > sizeof(bytes) || !crypto_from_base64(text, bytes, &len) ||
	    !hex_read(span_of(bytes, len), (uint8_t *)&id, sizeof(id)))
		return 0;
	snprintf(pointer->previous, sizeof(pointer->previous), REVISION_ID_FMT, be64toh(id));
	return be64toh(id);
}

static int check_pointer_target(struct revision_pointer *pointer, struct rollout_client *client,
				const json_t *pair)
{
	uint64_t id = read_pointer_value(pointer, pair);
	struct ctl *ctl = client->ctl;

	if (!id) {
		command_warn(ctl,
			     "the etcd key %s holds something other than a revision ID; delete it, "
			     "or set another etcd.key in rollout.yaml",
			     pointer->conf->key);
		return COMMAND_FAILED;
	}
	if (!rollout_client_poll(client, client->coordinator, id)) {
		command_warn(ctl, "the coordinator %s did not answer; nothing has changed",
			     client->coordinator);
		return COMMAND_UNREACHABLE;
	}
	const json_t *entry = json_object_get(client->state, "rollout");
	if (json_is_object(entry) ? entry_has_ended(entry) : pointer->may_reset)
		return COMMAND_OK;
	if (json_is_object(entry))
		command_warn(ctl,
			     "the rollout of revision %lld by %s is in progress; wait for it, or "
			     "stop it with rollout undo",
			     number_at(entry, "number"), string_at(entry, "author"));
	else
		command_warn(
			ctl,
			"the pointer in etcd names revision %s, which %s does not know: another "
			"writer is submitting it, or the cluster is partitioned; nothing has "
			"changed. If that writer was killed, use --reset-pointer",
			pointer->previous, client->coordinator);
	return COMMAND_FAILED;
}

static int fail_without_etcd(const struct revision_pointer *pointer, struct ctl *ctl,
			     const struct etcd_error *error)
{
	if (error->remedy) {
		command_warn(ctl,
			     "etcd at %s denies %s%s access to %s (%s); nothing has changed. %s",
			     pointer->conf->endpoints[pointer->endpoint],
			     pointer->user ? "the user " : "", pointer->user ?: "anonymous",
			     pointer->conf->key, error->text, error->remedy);
		return COMMAND_UNREACHABLE;
	}
	command_warn(ctl,
		     "cannot use etcd at %s: %s; nothing has changed. Check etcd, and the `etcd` "
		     "section of rollout.yaml",
		     pointer->conf->endpoints[pointer->endpoint], error->text);
	return COMMAND_UNREACHABLE;
}

int revision_pointer_claim(struct revision_pointer *pointer, struct rollout_client *client,
			   uint64_t id)
{
	struct etcd_error error;

	if (!pointer->conf->set)
		return COMMAND_OK;
	int status = load_etcd_login(pointer, client->ctl);
	if (status != COMMAND_OK)
		return status;
	CLEANUP(json_drop)
	json_t *query = json_pack("{s:o}", "key", base64_json(pointer->conf->key));
	CLEANUP(json_drop) json_t *range = post_to_any_etcd(pointer, "kv/range", query, &error);
	if (!range)
		return fail_without_etcd(pointer, client->ctl, &error);
	const json_t *pair = json_array_get(json_object_get(range, "kvs"), 0);
	pointer->previous[0] = '\0';
	status = pair ? check_pointer_target(pointer, client, pair) : COMMAND_OK;
	if (status != COMMAND_OK)
		return status;
	snprintf(pointer->claimed, sizeof(pointer->claimed), REVISION_ID_FMT, id);
	json_t *compare = json_pack("{s:s, s:s}", "target", "MOD", "mod_revision",
				    pair ? string_at(pair, "mod_revision") : "0");
	CLEANUP(json_drop)
	json_t *claim = pointer_transaction(pointer->conf, compare, pointer->claimed);
	CLEANUP(json_drop) json_t *response = post_to_etcd(pointer, "kv/txn", claim, &error);
	if (!response) {
		status = fail_without_etcd(pointer, client->ctl, &error);
		if (!error.remedy) /* etcd may have committed it */
			revision_pointer_release(pointer, client->ctl);
		return status;
	}
	return flag_at(response, "succeeded")
		       ? COMMAND_OK
		       : command_fail(
				 client->ctl, COMMAND_FAILED,
				 "another writer has just moved the pointer in etcd; nothing has "
				 "changed. Wait for that rollout, and update the directory");
}
