/* SPDX-License-Identifier: Apache-2.0
 *
 * kubernetes: lists a Service's EndpointSlices, then watches from the list's version. The slices
 * are kept, because the choice of the address family and of the port depends on all of them.
 */
#include "edge/discover/kubernetes.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/small_file.h"

enum {
	MAX_JSON_BYTES = 8 << 20,
	MAX_FILE_BYTES = 8192,
	MAX_ENDPOINTS = 1000, /* per slice, as the API defines */
	ADDRESS_BYTES = 280,
	GONE = 410,
	PORTS_TEXT = 160,
};

static const char *const account = "/var/run/secrets/kubernetes.io/serviceaccount/";

/* Reads the first word of a small file; "" if there is none. */
static void read_first_word(const char *path, char *ret_text, size_t text_bytes)
{
	struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	(void)small_file_read(path, &text);
	snprintf(ret_text, text_bytes, "%s", buf_text(&text));
	ret_text[strcspn(ret_text, " \t\r\n")] = '\0';
	buf_fini(&text);
}

void kubernetes_init(void *arg, const struct discover_conf *conf, struct registry_entries *entries)
{
	struct kubernetes_state *state = arg;
	char path[128];

	state->conf = &conf->kubernetes;
	state->entries = entries;
	if (state->conf->name_space) {
		snprintf(state->name_space, sizeof(state->name_space), "%s",
			 state->conf->name_space);
		return;
	}
	snprintf(path, sizeof(path), "%snamespace", account);
	read_first_word(path, state->name_space, sizeof(state->name_space));
	if (!state->name_space[0])
		snprintf(state->name_space, sizeof(state->name_space), "default");
}

void kubernetes_fini(void *arg)
{
	struct kubernetes_state *state = arg;

	json_decref(TAKE(state->slices));
}

void kubernetes_resume(void *arg, const struct origin_conf *server)
{
	struct kubernetes_state *state = arg;
	const char *colon = strrchr(server->address, ':');
	uint64_t port;

	if (colon && span_to_u64(span_str(colon + 1), UINT16_MAX, &port))
		state->port_used = (unsigned)port;
}

void kubernetes_build_request(void *arg, struct registry_request *request)
{
	struct kubernetes_state *state = arg;
	char token[MAX_FILE_BYTES], path[128];

	snprintf(path, sizeof(path), "%stoken", account);
	read_first_word(state->conf->token_file ? state->conf->token_file : path, token,
			sizeof(token));
	state->lacks_token = !token[0];
	if (token[0])
		buf_printf(&request->header, "Authorization: Bearer %s", token);
	buf_printf(&request->path,
		   "/apis/discovery.k8s.io/v1/namespaces/%s/endpointslices"
		   "?labelSelector=kubernetes.io%%2Fservice-name%%3D%s",
		   state->name_space, state->conf->service);
	if (state->watches)
		buf_printf(&request->path,
			   "&watch=1&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%s",
			   REGISTRY_WATCH_S, state->version);
	request->streams = state->watches;
}

void kubernetes_relist(void *arg)
{
	struct kubernetes_state *state = arg;

	state->watches = false;
}

/* ---- one slice ---- */

static const char *slice_str(const json_t *object, const char *key)
{
	const char *value = json_string_value(json_object_get(object, key));

	return value ? value : "";
}

/* 0 for UDP and SCTP. The protocol defaults to TCP. */
static unsigned tcp_port_of(const json_t *port)
{
	json_int_t number = json_integer_value(json_object_get(port, "port"));
	const char *protocol = slice_str(port, "protocol");
	bool is_tcp = !protocol[0] || strcmp(protocol, "TCP") == 0;

	return is_tcp && number >= 1 && number <= UINT16_MAX ? (unsigned)number : 0;
}

/* `wanted`: a name or a number; NULL: any. Returns 0 if the slice has no such TCP port. */
static unsigned slice_port(const json_t *slice, const char *wanted)
{
	const json_t *port;
	size_t i;

	json_array_foreach(json_object_get(slice, "ports"), i, port)
	{
		unsigned number = tcp_port_of(port);
		char text[24];
		snprintf(text, sizeof(text), "%u", number);
		if (number && (!wanted || strcmp(text, wanted) == 0 ||
			       strcmp(slice_str(port, "name"), wanted) == 0))
			return number;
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

/* Being deleted, but it passes its readiness probe. An absent `serving` means true. */
static bool is_draining(const json_t *endpoint)
{
	const json_t *conditions = json_object_get(endpoint, "conditions");

	return json_is_true(json_object_get(conditions, "terminating")) &&
	       !json_is_false(json_object_get(conditions, "serving"));
}

/* All addresses of an endpoint belong to one pod, so only the first is used. */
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
	return slice_str(json_object_get(object, "metadata"), key);
}

static int endpoints_put(const json_t *slice, unsigned port,
			 bool (*is_wanted)(const json_t *endpoint),
			 struct registry_entries *entries)
{
	const json_t *endpoints = json_object_get(slice, "endpoints"), *endpoint;
	size_t max = MIN(json_array_size(endpoints), (size_t)MAX_ENDPOINTS), n = 0, i;
	CLEANUP(free_drop) struct origin_conf *servers = calloc(max + 1, sizeof(*servers));
	CLEANUP(free_drop) char(*addresses)[ADDRESS_BYTES] = calloc(max + 1, ADDRESS_BYTES);

	if (!servers || !addresses)
		return err_new(-ENOMEM);
	json_array_foreach(endpoints, i, endpoint)
	{
		if (n < max && is_wanted(endpoint) &&
		    endpoint_read(endpoint, port, addresses[n], &servers[n]))
			n++;
	}
	return err_pass(
		registry_entries_put(entries, span_str(meta_of(slice, "name")), servers, n));
}

/* ---- all slices: the address family and the port ---- */

static bool has_endpoints(const json_t *slice)
{
	return json_array_size(json_object_get(slice, "endpoints")) > 0;
}

static bool has_type(const json_t *slice, const char *address_type)
{
	return strcmp(slice_str(slice, "addressType"), address_type) == 0;
}

/* A dual-stack Service lists each pod once per family. Returns the family to omit, or NULL. The
 * IPv6 slice may lag the IPv4 one, so an emptied IPv4 slice is no reason to switch. */
static const char *unused_type(struct kubernetes_state *state)
{
	bool has_ipv4 = false;
	const char *name;
	const json_t *slice;

	json_object_foreach (state->slices, name, slice) {
		has_ipv4 |= has_type(slice, "IPv4");
		state->has_had_ipv4 |= has_type(slice, "IPv4") && has_endpoints(slice);
	}
	switch ((enum kubernetes_family)state->conf->ip_family) {
	case KUBERNETES_FAMILY_AUTO:
		return has_ipv4 && state->has_had_ipv4 ? "IPv6" : NULL;
	case KUBERNETES_FAMILY_IPV4:
		return "IPv6";
	case KUBERNETES_FAMILY_IPV6:
		return "IPv4";
	case KUBERNETES_FAMILY_BOTH:
		return NULL;
	}
	UNREACHABLE();
}

struct slice_summary {
	const char *unused_type;
	bool has_family;    /* some slice is not of the unused type */
	bool has_endpoints; /* and has endpoints. The rest describes only such slices */
	const json_t *first_port;
	bool names_differ, numbers_differ;
	char ports[PORTS_TEXT]; /* " http (8080), metrics (9090)," */
};

static bool is_unused(const struct slice_summary *summary, const json_t *slice)
{
	return summary->unused_type && has_type(slice, summary->unused_type);
}

static void summarize_port(struct slice_summary *summary, const json_t *port)
{
	const char *name = slice_str(port, "name");
	size_t len = strlen(summary->ports);
	char text[PORTS_TEXT];

	if (!summary->first_port)
		summary->first_port = port;
	summary->names_differ |= strcmp(name, slice_str(summary->first_port, "name")) != 0;
	summary->numbers_differ |= tcp_port_of(port) != tcp_port_of(summary->first_port);
	snprintf(text, sizeof(text), " %.63s (%u),", name[0] ? name : "unnamed", tcp_port_of(port));
	if (!strstr(summary->ports, text) && len + strlen(text) < sizeof(summary->ports))
		memcpy(summary->ports + len, text, strlen(text) + 1);
}

static void summarize_slice(struct slice_summary *summary, const json_t *slice)
{
	const json_t *port;
	size_t i;

	summary->has_family = true;
	if (!has_endpoints(slice))
		return;
	summary->has_endpoints = true;
	json_array_foreach(json_object_get(slice, "ports"), i, port)
	{
		if (tcp_port_of(port))
			summarize_port(summary, port);
	}
}

/* One name can have several numbers (a named targetPort), and one number several names. */
static bool is_ambiguous(const struct kubernetes_state *state, const struct slice_summary *summary)
{
	return !state->conf->port && summary->names_differ && summary->numbers_differ;
}

/* Leaves `ret_error` unchanged if there is no mismatch. A Service without pods is no error. */
static void mismatch_describe(const struct kubernetes_state *state,
			      const struct slice_summary *summary, bool has_port, char *ret_error)
{
	const int ports_len = (int)strlen(summary->ports) - 1; /* without the last comma */
	char service[144], fallback[48] = "";

	snprintf(service, sizeof(service), "Service %.63s/%.63s", state->name_space,
		 state->conf->service);
	if (has_port)
		snprintf(fallback, sizeof(fallback), "; until then port %u stays in use",
			 state->port_used);
	if (!json_object_size(state->slices))
		snprintf(ret_error, REGISTRY_TEXT,
			 "%s does not exist, or has no EndpointSlice (no selector, or type "
			 "ExternalName); check `service` and `namespace`",
			 service);
	else if (!summary->has_family)
		snprintf(ret_error, REGISTRY_TEXT,
			 "%s has only %s addresses; change or remove `ip_family`", service,
			 summary->unused_type);
	else if (summary->has_endpoints && !summary->first_port)
		snprintf(ret_error, REGISTRY_TEXT, "%s has no TCP port; add one to its `ports`",
			 service);
	else if (is_ambiguous(state, summary))
		snprintf(ret_error, REGISTRY_TEXT,
			 "%s has several TCP ports; set `port` to one of:%.*s%s", service,
			 ports_len, summary->ports, fallback);
	else if (summary->has_endpoints && !has_port)
		snprintf(ret_error, REGISTRY_TEXT,
			 "%s has no TCP port \"%.63s\" (a number means the targetPort, not the "
			 "Service's port); set `port` to one of:%.*s",
			 service, state->conf->port, ports_len, summary->ports);
}

/* Returns 1 if a slice has the port, and otherwise 0. Errors: -ENOMEM. */
static int slices_put(const struct kubernetes_state *state, const struct slice_summary *summary,
		      const char *wanted_port, bool (*is_wanted)(const json_t *endpoint),
		      struct registry_entries *entries)
{
	const char *name;
	const json_t *slice;
	bool has_port = false;

	json_object_foreach (state->slices, name, slice) {
		unsigned port = slice_port(slice, wanted_port);
		if (!port || is_unused(summary, slice) || !has_endpoints(slice))
			continue;
		has_port = true;
		int r = endpoints_put(slice, port, is_wanted, entries);
		if (r < 0)
			return err_pass(r);
	}
	return has_port;
}

int kubernetes_fill(void *arg, char *ret_error)
{
	struct kubernetes_state *state = arg;
	struct slice_summary summary = { .unused_type = unused_type(state) };
	const char *name, *wanted = state->conf->port;
	const json_t *slice;
	char port_used[24];

	json_object_foreach (state->slices, name, slice) {
		if (!is_unused(&summary, slice))
			summarize_slice(&summary, slice);
	}
	/* The order of ports is arbitrary, so none is guessed. But a Service that gains a second
	 * port keeps its traffic. */
	if (is_ambiguous(state, &summary)) {
		snprintf(port_used, sizeof(port_used), "%u", state->port_used);
		wanted = port_used;
	} else if (summary.first_port) {
		state->port_used = tcp_port_of(summary.first_port);
	}
	registry_entries_clear(state->entries);
	int r = slices_put(state, &summary, wanted, is_ready, state->entries);
	if (r > 0 && !state->entries->n_servers) /* as kube-proxy does */
		r = slices_put(state, &summary, wanted, is_draining, state->entries);
	if (r > 0 && state->entries->unready)
		r = slices_put(state, &summary, wanted, is_unready, state->entries->unready);
	if (r < 0)
		return err_pass(r);
	mismatch_describe(state, &summary, r > 0, ret_error);
	return 0;
}

/* ---- responses ---- */

/* False: out of memory. */
static bool slice_put(struct kubernetes_state *state, json_t *slice)
{
	return json_object_set(state->slices, meta_of(slice, "name"), slice) == 0;
}

/* The version goes into a URL. */
static bool set_resource_version(struct kubernetes_state *state, const json_t *object)
{
	const char *version = meta_of(object, "resourceVersion");
	size_t len = strlen(version);

	if (!len || len >= sizeof(state->version) || strspn(version, "0123456789") != len)
		return false;
	snprintf(state->version, sizeof(state->version), "%s", version);
	return true;
}

static const char *remedy_for(const struct kubernetes_state *state, long code)
{
	if (code != 401 && code != 403)
		return "";
	if (state->lacks_token && !state->conf->tls.certificate)
		return "; no token could be read: check `token_file`, or the pod's "
		       "automountServiceAccountToken";
	return code == 401 ? "; the token or the client certificate is invalid or has expired"
			   : "; grant list and watch on endpointslices with a Role";
}

/* Handles a Status object, from a response or a watch event. */
static enum registry_outcome parse_api_status(const struct kubernetes_state *state, long code,
					      const json_t *status, char *reterr)
{
	const char *text = slice_str(status, "message");

	if (code == GONE && state->watches)
		return REGISTRY_RELIST;
	snprintf(reterr, REGISTRY_TEXT, "status %ld%s%.280s%s", code, text[0] ? ": " : "", text,
		 remedy_for(state, code));
	return REGISTRY_ERROR;
}

static enum registry_outcome parse_slice_list(struct kubernetes_state *state, const json_t *list,
					      char *reterr)
{
	json_t *slice;
	size_t i;

	if (!set_resource_version(state, list))
		return registry_error(reterr, "the EndpointSlice list has no resourceVersion");
	json_decref(state->slices);
	state->slices = json_object();
	state->has_had_ipv4 = false;
	json_array_foreach(json_object_get(list, "items"), i, slice)
	{
		if (!slice_put(state, slice))
			return registry_error(reterr, "out of memory");
	}
	state->watches = true;
	return REGISTRY_CHANGED;
}

static enum registry_outcome parse_slice_event(struct kubernetes_state *state, const json_t *event,
					       char *reterr)
{
	json_t *object = json_object_get(event, "object");
	const char *type = json_string_value(json_object_get(event, "type"));

	if (!type || !json_is_object(object))
		return registry_error(reterr, "a watch event has no type");
	if (strcmp(type, "ERROR") == 0)
		return parse_api_status(state,
					(long)json_integer_value(json_object_get(object, "code")),
					object, reterr);
	(void)set_resource_version(state, object);
	if (strcmp(type, "BOOKMARK") == 0)
		return REGISTRY_UNCHANGED;
	if (strcmp(type, "DELETED") == 0)
		json_object_del(state->slices, meta_of(object, "name"));
	else if (!slice_put(state, object))
		return registry_error(reterr, "out of memory");
	return REGISTRY_CHANGED;
}

enum registry_outcome kubernetes_parse_json(void *arg, const json_t *response, char *reterr)
{
	struct kubernetes_state *state = arg;

	return state->watches ? parse_slice_event(state, response, reterr)
			      : parse_slice_list(state, response, reterr);
}

enum registry_outcome kubernetes_parse(void *arg, long status, struct span text, char *reterr)
{
	struct kubernetes_state *state = arg;
	char error[160];
	CLEANUP(json_drop) json_t *response = json_from(text, MAX_JSON_BYTES, error, sizeof(error));

	if (status != 200)
		return parse_api_status(state, status, response, reterr);
	return response ? kubernetes_parse_json(state, response, reterr)
			: registry_error(reterr, error);
}

/* ---- the discovery source ---- */

static void kubernetes_server_url(const struct discover_conf *conf, size_t number, struct buf *url)
{
	const char *host = getenv("KUBERNETES_SERVICE_HOST");
	const char *port = getenv("KUBERNETES_SERVICE_PORT");
	bool is_v6 = host && strchr(host, ':');

	(void)number;
	if (conf->kubernetes.server)
		buf_add_str(url, conf->kubernetes.server);
	else
		buf_printf(url, "https://%s%s%s:%s", is_v6 ? "[" : "",
			   host ? host : "kubernetes.default.svc", is_v6 ? "]" : "",
			   port ? port : "443");
}

struct registry_tls_conf kubernetes_tls_conf(const struct discover_conf *conf)
{
	struct registry_tls_conf tls = conf->kubernetes.tls;

	if (!conf->kubernetes.server && !tls.ca)
		tls.ca = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt";
	return tls;
}

static const struct registry_kind kubernetes_kind = {
	.state_bytes = sizeof(struct kubernetes_state),
	.init = kubernetes_init,
	.fini = kubernetes_fini,
	.resume = kubernetes_resume,
	.build_request = kubernetes_build_request,
	.relist = kubernetes_relist,
	.parse = kubernetes_parse,
	.parse_json = kubernetes_parse_json,
	.fill = kubernetes_fill,
	.server = kubernetes_server_url,
	.tls = kubernetes_tls_conf,
	.ends_watch = true,
	.tracks_unready = true,
};

static int kubernetes_start(struct discover *discover, const struct discover_setup *setup,
			    void **ret_source)
{
	return registry_start(&kubernetes_kind, discover, setup, ret_source);
}

const struct discover_kind discover_kubernetes = {
	.name = "kubernetes",
	.overlap = DISCOVER_OVERLAP_NONE,
	.start = kubernetes_start,
	.stop = registry_stop,
	.adopt = registry_adopt,
};
