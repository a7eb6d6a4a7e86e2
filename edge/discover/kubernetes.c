/* SPDX-License-Identifier: Apache-2.0
 *
 * kubernetes: a list says its version, a watch goes on from there, and each of its events and
 * bookmarks says the next. A version that the server has forgotten is answered with 410 (Gone), as
 * the status or as an event, and all is asked for again.
 */
#include "edge/discover/kubernetes.h"

#include "core/error.h"
#include "core/json.h"
#include "core/small_file.h"

enum {
	MAX_JSON_BYTES = 8 << 20,
	MAX_FILE_BYTES = 8192,
	MAX_ENDPOINTS = 1000, /* of a slice, by its definition */
	ADDRESS_BYTES = 280,
	WATCH_S = 290, /* servers end a watch after some minutes anyhow */
	GONE = 410,
};

static const char *const account = "/var/run/secrets/kubernetes.io/serviceaccount/";

/* One word of a small file; "" when there is none. */
static void word_read(const char *path, char *ret_word, size_t word_bytes)
{
	struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	(void)small_file_read(path, &text);
	snprintf(ret_word, word_bytes, "%s", buf_text(&text));
	ret_word[strcspn(ret_word, " \t\r\n")] = '\0';
	buf_fini(&text);
}

void kubernetes_init(void *arg, const struct discover_conf *conf, struct registry_book *book)
{
	struct kubernetes_state *state = arg;
	char path[128];

	state->conf = &conf->kubernetes;
	state->book = book;
	if (state->conf->name_space) {
		snprintf(state->name_space, sizeof(state->name_space), "%s",
			 state->conf->name_space);
		return;
	}
	snprintf(path, sizeof(path), "%snamespace", account);
	word_read(path, state->name_space, sizeof(state->name_space));
	if (!state->name_space[0])
		snprintf(state->name_space, sizeof(state->name_space), "default");
}

void kubernetes_ask(void *arg, struct registry_ask *ask)
{
	struct kubernetes_state *state = arg;
	char token[MAX_FILE_BYTES], path[128];

	snprintf(path, sizeof(path), "%stoken", account);
	word_read(state->conf->token_file ? state->conf->token_file : path, token, sizeof(token));
	if (token[0])
		buf_printf(&ask->header, "Authorization: Bearer %s", token);
	buf_printf(&ask->path,
		   "/apis/discovery.k8s.io/v1/namespaces/%s/endpointslices"
		   "?labelSelector=kubernetes.io%%2Fservice-name%%3D%s",
		   state->name_space, state->conf->service);
	if (state->watches)
		buf_printf(&ask->path,
			   "&watch=1&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%s",
			   WATCH_S, state->version);
	ask->streams = state->watches;
}

void kubernetes_relist(void *arg)
{
	struct kubernetes_state *state = arg;

	state->watches = false;
}

/* ---- one slice ---------------------------------------------------------------------------------
 */

/* The port that is wanted; 0: this slice has none. */
static unsigned port_of(const json_t *slice, const char *wanted)
{
	const json_t *port;
	size_t i;

	json_array_foreach(json_object_get(slice, "ports"), i, port)
	{
		json_int_t number = json_integer_value(json_object_get(port, "port"));
		const char *name = json_string_value(json_object_get(port, "name"));
		char text[24];
		if (number < 1 || number > 65535)
			continue;
		snprintf(text, sizeof(text), "%d", (int)number);
		if (!wanted || strcmp(text, wanted) == 0 || (name && strcmp(name, wanted) == 0))
			return (unsigned)number;
	}
	return 0;
}

/* An absent condition means ready. */
static bool is_ready(const json_t *endpoint)
{
	const json_t *conditions = json_object_get(endpoint, "conditions");

	return !json_is_false(json_object_get(conditions, "ready"));
}

/* Not ready, and not being deleted either. */
static bool is_unready(const json_t *endpoint)
{
	const json_t *conditions = json_object_get(endpoint, "conditions");

	return !is_ready(endpoint) && !json_is_true(json_object_get(conditions, "terminating"));
}

/* All addresses of an endpoint are the same pod: the first stands for it. */
static bool endpoint_read(const json_t *endpoint, unsigned port, char *address,
			  struct origin_conf *ret_server)
{
	const char *host =
		json_string_value(json_array_get(json_object_get(endpoint, "addresses"), 0));
	const char *zone = json_string_value(json_object_get(endpoint, "zone"));

	if (!host || !host[0] || strlen(host) >= KUBERNETES_NAME_BYTES)
		return false;
	bool is_v6 = strchr(host, ':') != NULL;
	snprintf(address, ADDRESS_BYTES, "%s%s%s:%u", is_v6 ? "[" : "", host, is_v6 ? "]" : "",
		 port);
	*ret_server = (struct origin_conf){ .address = address, .weight = 1, .zone = zone };
	return true;
}

static const char *meta_of(const json_t *object, const char *key)
{
	const char *value =
		json_string_value(json_object_get(json_object_get(object, "metadata"), key));

	return value ? value : "";
}

/* Errors: -ENOMEM. */
static int endpoints_put(const struct kubernetes_state *state, const json_t *slice,
			 bool (*is_wanted)(const json_t *endpoint), struct registry_book *book)
{
	const json_t *endpoints = json_object_get(slice, "endpoints"), *endpoint;
	size_t max = MIN(json_array_size(endpoints), (size_t)MAX_ENDPOINTS), n = 0, i;
	CLEANUP(free_drop) struct origin_conf *servers = calloc(max + 1, sizeof(*servers));
	CLEANUP(free_drop) char(*addresses)[ADDRESS_BYTES] = calloc(max + 1, ADDRESS_BYTES);
	unsigned port = port_of(slice, state->conf->port);

	if (!servers || !addresses)
		return err_new(-ENOMEM);
	json_array_foreach(endpoints, i, endpoint)
	{
		if (port && n < max && is_wanted(endpoint) &&
		    endpoint_read(endpoint, port, addresses[n], &servers[n]))
			n++;
	}
	return err_pass(registry_book_put(book, span_str(meta_of(slice, "name")), servers, n));
}

static int slice_put(const struct kubernetes_state *state, const json_t *slice)
{
	int r = endpoints_put(state, slice, is_ready, state->book);

	if (r == 0 && state->book->unready)
		r = endpoints_put(state, slice, is_unready, state->book->unready);
	return err_pass(r);
}

/* ---- hearing -----------------------------------------------------------------------------------
 */

/* It becomes part of an URL. */
static bool version_take(struct kubernetes_state *state, const json_t *object)
{
	const char *version = meta_of(object, "resourceVersion");
	size_t len = strlen(version);

	if (!len || len >= sizeof(state->version) || strspn(version, "0123456789") != len)
		return false;
	snprintf(state->version, sizeof(state->version), "%s", version);
	return true;
}

static enum registry_outcome wrong(struct kubernetes_state *state, char *reterr, const char *reason)
{
	state->watches = false;
	snprintf(reterr, REGISTRY_TEXT, "%.190s", reason);
	return REGISTRY_WRONG;
}

/* A Status, be it an answer or an event. */
static enum registry_outcome refusal_hear(struct kubernetes_state *state, long code,
					  const json_t *status, char *reterr)
{
	const char *text = json_string_value(json_object_get(status, "message"));
	char reason[REGISTRY_TEXT];

	if (code == GONE && state->watches) {
		state->watches = false;
		return REGISTRY_LOST;
	}
	snprintf(reason, sizeof(reason), "status %ld%s%.150s", code, text ? ": " : "",
		 text ? text : "");
	return wrong(state, reterr, reason);
}

static enum registry_outcome list_hear(struct kubernetes_state *state, const json_t *list,
				       char *reterr)
{
	const json_t *slice;
	size_t i;

	if (!version_take(state, list))
		return wrong(state, reterr, "the list has no version");
	registry_book_clear(state->book);
	json_array_foreach(json_object_get(list, "items"), i, slice)
	{
		if (slice_put(state, slice) < 0)
			return wrong(state, reterr, "out of memory");
	}
	state->watches = true;
	return REGISTRY_CHANGED;
}

static enum registry_outcome event_hear(struct kubernetes_state *state, const json_t *event,
					char *reterr)
{
	const json_t *object = json_object_get(event, "object");
	const char *type = json_string_value(json_object_get(event, "type"));

	if (!type || !json_is_object(object))
		return wrong(state, reterr, "an event without a type");
	if (strcmp(type, "ERROR") == 0)
		return refusal_hear(state,
				    (long)json_integer_value(json_object_get(object, "code")),
				    object, reterr);
	(void)version_take(state, object); /* else the one before holds still */
	if (strcmp(type, "BOOKMARK") == 0)
		return REGISTRY_HEARD;
	if (strcmp(type, "DELETED") == 0)
		registry_book_remove(state->book, span_str(meta_of(object, "name")));
	else if (slice_put(state, object) < 0)
		return wrong(state, reterr, "out of memory");
	return REGISTRY_CHANGED;
}

enum registry_outcome kubernetes_hear_json(void *arg, const json_t *answer, char *reterr)
{
	struct kubernetes_state *state = arg;

	return state->watches ? event_hear(state, answer, reterr)
			      : list_hear(state, answer, reterr);
}

enum registry_outcome kubernetes_hear(void *arg, long status, struct span text, char *reterr)
{
	struct kubernetes_state *state = arg;
	char error[160];
	CLEANUP(json_drop) json_t *answer = json_from(text, MAX_JSON_BYTES, error, sizeof(error));

	if (status != 200)
		return refusal_hear(state, status, answer, reterr);
	return answer ? kubernetes_hear_json(state, answer, reterr) : wrong(state, reterr, error);
}
