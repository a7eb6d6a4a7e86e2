/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd: builds the requests to etcd and parses its responses. In its JSON, numbers are strings,
 * keys and values are base64, and defaults are omitted: an event without a type is a put.
 */
#include "edge/discover/etcd.h"

#include <inttypes.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/log/log.h"

enum { MAX_JSON_BYTES = 8 << 20, KEY_BYTES = 1024, VALUE_BYTES = 16 * 1024 };

void etcd_init(void *arg, const struct discover_conf *conf, struct registry_entries *entries)
{
	struct etcd_state *state = arg;

	state->conf = &conf->etcd;
	state->entries = entries;
	etcd_relist(state);
}

/* It logs in again too: the token may have expired during the watch, or died with a restart. */
void etcd_relist(void *arg)
{
	struct etcd_state *state = arg;

	state->phase = state->conf->user ? ETCD_LOG_IN : ETCD_LIST;
	state->token[0] = '\0';
}

/* ---- requests ---- */

/* The range of keys with this prefix. Its end is exclusive. */
static json_t *range_json(const char *prefix)
{
	char from[CRYPTO_BASE64_BYTES(KEY_BYTES)], to[CRYPTO_BASE64_BYTES(KEY_BYTES)];
	uint8_t end[KEY_BYTES];
	struct span keys = span_first(span_str(prefix), KEY_BYTES);

	MUST(keys.len && keys.at[keys.len - 1] < 0xff); /* validation ensures it */
	memcpy(end, keys.at, keys.len);
	end[keys.len - 1]++;
	crypto_base64(keys, from);
	crypto_base64(span_of(end, keys.len), to);
	return json_pack("{s:s, s:s}", "key", from, "range_end", to);
}

static void set_json_request(struct registry_request *request, const char *path, json_t *body)
{
	buf_add_str(&request->path, path);
	if (body)
		json_into(&request->body, body);
	request->body.failed |= !body;
	json_decref(body);
}

void etcd_build_request(void *arg, struct registry_request *request)
{
	struct etcd_state *state = arg;
	char revision[24];

	if (state->token[0])
		buf_printf(&request->header, "Authorization: %s", state->token);
	switch (state->phase) {
	case ETCD_LOG_IN:
		set_json_request(request, "/v3/auth/authenticate",
				 json_pack("{s:s, s:s}", "name", state->conf->user, "password",
					   state->conf->password));
		return;
	case ETCD_LIST:
		set_json_request(request, "/v3/kv/range", range_json(state->conf->prefix));
		return;
	case ETCD_WATCH:
		break;
	}
	json_t *range = range_json(state->conf->prefix);
	snprintf(revision, sizeof(revision), "%" PRIu64, state->revision + 1);
	json_object_set_new(range, "start_revision", json_string(revision));
	json_object_set_new(range, "progress_notify", json_true());
	set_json_request(request, "/v3/watch", json_pack("{s:o}", "create_request", range));
	request->streams = true;
}

/* ---- responses ---- */

static uint64_t etcd_get_u64(const json_t *object, const char *key)
{
	const json_t *value = json_object_get(object, key);
	uint64_t number = 0;

	if (json_is_integer(value))
		return (uint64_t)MAX(json_integer_value(value), 0);
	(void)span_to_u64(span_str(json_string_value(value)), INT64_MAX, &number);
	return number;
}

static bool etcd_get_bytes(const json_t *object, const char *key, uint8_t *out, size_t max_bytes,
			   struct span *ret_bytes)
{
	struct span text = span_str(json_string_value(json_object_get(object, key)));
	size_t len;

	if (text.len / 4 * 3 > max_bytes || !crypto_from_base64(text, out, &len))
		return false;
	*ret_bytes = span_of(out, len);
	return true;
}

/* Is it a bare address, with no YAML syntax in it? */
static bool is_bare_address(struct span value)
{
	for (size_t i = 0; i < value.len; i++) {
		uint8_t c = value.at[i];
		if ((c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') &&
		    !strchr(".:-_[]", c))
			return false;
	}
	return value.len > 0 && value.at[0] != '-';
}

/* An invalid value leaves the key's previous server in place. Errors: -ENOMEM. */
static int etcd_put_server(struct registry_entries *entries, struct span key, struct span value)
{
	struct conf *conf;
	struct buf text;
	void *server;

	value = span_trim(value);
	buf_init(&text, VALUE_BYTES + 32);
	if (is_bare_address(value))
		buf_printf(&text, "{address: \"%.*s\"}", SPAN_FMT(value));
	else
		buf_add(&text, value);
	int r = conf_read_text(buf_span(&text), "etcd", &discovered_origin_section, &conf, &server);
	buf_fini(&text);
	if (r < 0)
		return err_pass(r);
	if (conf_n_errors(conf))
		LOG_WARN("discover.entry", kv_span("key", key),
			 kv_str("reason", conf_error_at(conf, 0)->text));
	else
		r = registry_entries_put(entries, key, server, 1);
	conf_free(conf);
	return err_pass(r);
}

static int etcd_put_pair(struct registry_entries *entries, const json_t *pair, bool is_gone)
{
	uint8_t key_bytes[KEY_BYTES], value_bytes[VALUE_BYTES];
	struct span key, value;

	if (!etcd_get_bytes(pair, "key", key_bytes, sizeof(key_bytes), &key))
		return 0; /* too long, or invalid base64 */
	if (is_gone) {
		registry_entries_remove(entries, key);
		return 0;
	}
	if (!etcd_get_bytes(pair, "value", value_bytes, sizeof(value_bytes), &value))
		return 0;
	return err_pass(etcd_put_server(entries, key, value));
}

static enum registry_outcome etcd_parse_list(struct etcd_state *state, const json_t *response,
					     char *reterr)
{
	const json_t *header = json_object_get(response, "header");
	const json_t *pair;
	size_t i;

	if (!etcd_get_u64(header, "revision"))
		return registry_error(reterr, "the etcd response has no revision");
	json_array_foreach(json_object_get(response, "kvs"), i, pair)
	{
		uint8_t key_bytes[KEY_BYTES];
		struct span key;
		if (etcd_put_pair(state->entries, pair, false) < 0) {
			registry_entries_clear(state->entries);
			return registry_error(reterr, "out of memory");
		}
		/* Also a key with an invalid value: it keeps its previous server. */
		if (etcd_get_bytes(pair, "key", key_bytes, sizeof(key_bytes), &key))
			registry_entries_mark(state->entries, key);
	}
	registry_entries_sweep(state->entries);
	state->revision = etcd_get_u64(header, "revision");
	state->phase = ETCD_WATCH;
	return REGISTRY_CHANGED;
}

static bool is_delete(const json_t *event)
{
	const json_t *type = json_object_get(event, "type");
	const char *name = json_string_value(type);

	return name ? strcmp(name, "DELETE") == 0 : json_integer_value(type) == 1;
}

static enum registry_outcome etcd_parse_events(struct etcd_state *state, const json_t *events,
					       char *reterr)
{
	const json_t *event;
	size_t i;

	json_array_foreach(events, i, event)
	{
		const json_t *pair = json_object_get(event, "kv");
		if (etcd_put_pair(state->entries, pair, is_delete(event)) < 0)
			return registry_error(reterr, "out of memory");
		state->revision = MAX(state->revision, etcd_get_u64(pair, "mod_revision"));
	}
	return REGISTRY_CHANGED;
}

static enum registry_outcome etcd_parse_watch(struct etcd_state *state, const json_t *line,
					      char *reterr)
{
	const json_t *result = json_object_get(line, "result");
	const json_t *events = json_object_get(result, "events");
	uint64_t revision = etcd_get_u64(json_object_get(result, "header"), "revision");
	const char *error = json_string_value(
		result ? json_object_get(result, "cancel_reason")
		       : json_object_get(json_object_get(line, "error"), "message"));

	if (error && error[0] && !etcd_get_u64(result, "compact_revision"))
		return registry_error(reterr, error); /* such as "no leader" */
	if (!json_is_object(result) || json_is_true(json_object_get(result, "canceled")))
		return REGISTRY_RELIST;
	if (revision && revision < state->revision)
		return REGISTRY_RELIST; /* restored since the list, or a member that lags */
	return json_array_size(events) ? etcd_parse_events(state, events, reterr)
				       : REGISTRY_UNCHANGED;
}

static enum registry_outcome etcd_parse_error(long status, const json_t *response, char *reterr)
{
	const char *text = json_string_value(json_object_get(response, "message"));

	if (status == 404)
		text = "no JSON gateway at this URL; set \"enable-grpc-gateway: true\" in etcd's "
		       "configuration file, and use the client port of etcd 3.4 or later";
	snprintf(reterr, REGISTRY_TEXT, "status %ld%s%.300s", status, text ? ": " : "",
		 text ? text : "");
	return REGISTRY_ERROR;
}

static enum registry_outcome etcd_parse_token(struct etcd_state *state, const json_t *response,
					      char *reterr)
{
	const char *token = json_string_value(json_object_get(response, "token"));

	/* The token goes into a request header. */
	if (!token || strlen(token) >= sizeof(state->token) || strpbrk(token, "\r\n"))
		return registry_error(reterr, "etcd returned no token for this user");
	snprintf(state->token, sizeof(state->token), "%s", token);
	state->phase = ETCD_LIST;
	return REGISTRY_UNCHANGED;
}

enum registry_outcome etcd_parse_json(void *arg, const json_t *response, char *reterr)
{
	struct etcd_state *state = arg;

	switch (state->phase) {
	case ETCD_LOG_IN:
		return etcd_parse_token(state, response, reterr);
	case ETCD_LIST:
		return etcd_parse_list(state, response, reterr);
	case ETCD_WATCH:
		return etcd_parse_watch(state, response, reterr);
	}
	UNREACHABLE();
}

enum registry_outcome etcd_parse(void *arg, long status, struct span text, char *reterr)
{
	char error[160];
	CLEANUP(json_drop) json_t *response = json_from(text, MAX_JSON_BYTES, error, sizeof(error));

	if (status != 200)
		return etcd_parse_error(status, response, reterr);
	return response ? etcd_parse_json(arg, response, reterr) : registry_error(reterr, error);
}

/* ---- the discovery source ---- */

static void etcd_server_url(const struct discover_conf *conf, size_t number, struct buf *url)
{
	buf_add_str(url, conf->etcd.endpoints[number % conf->etcd.n_endpoints]);
}

static struct registry_tls_conf etcd_tls_conf(const struct discover_conf *conf)
{
	return conf->etcd.tls;
}

static const struct registry_kind etcd_kind = {
	.state_bytes = sizeof(struct etcd_state),
	.init = etcd_init,
	.build_request = etcd_build_request,
	.relist = etcd_relist,
	.parse = etcd_parse,
	.parse_json = etcd_parse_json,
	.server = etcd_server_url,
	.tls = etcd_tls_conf,
	/* Without it, a member that is cut off from the others keeps a watch open and silent. */
	.header = "Grpc-Metadata-Hasleader: true",
};

static int etcd_start(struct discover *discover, const struct discover_setup *setup,
		      void **ret_source)
{
	return registry_start(&etcd_kind, discover, setup, ret_source);
}

const struct discover_kind discover_etcd = {
	.name = "etcd",
	.overlap = DISCOVER_OVERLAP_NONE,
	.start = etcd_start,
	.stop = registry_stop,
	.adopt = registry_adopt,
};
