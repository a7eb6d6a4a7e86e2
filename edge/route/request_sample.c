/* SPDX-License-Identifier: Apache-2.0
 *
 * request_sample: a result is stored under a hash of its condition, so it applies wherever another
 * configuration has the same condition.
 */
#include "edge/route/request_sample.h"

#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/filter/cors.h"
#include "edge/http/query_cookies.h"

enum { WHOLE_ADDRESS_BITS = 128 };

/* ---- reading ---- */

enum sample_answer { ANSWER_NO, ANSWER_YES, ANSWER_EVALUATE, ANSWER_UNKNOWN };

static unsigned count_sample_names(const struct request_sample *sample, uint16_t name)
{
	unsigned n = 0;

	for (size_t i = 0; i < sample->n_names; i++)
		n += sample->names[i] == name;
	return n;
}

bool sample_lacks(const struct request_sample *sample, enum match_source source, const char *name)
{
	return !name || (!(sample->incomplete >> source & 1) &&
			 !count_sample_names(sample, match_name_id(source, span_str(name))));
}

/* Does the condition match, before `invert`? */
static enum sample_answer sample_answer_of(const struct request_sample *sample,
					   const struct match_condition *c,
					   const struct map_set *maps, uint32_t *ret_id)
{
	bool has_other_value = false;

	*ret_id = c->test_id;
	if (c->template) {
		struct template_inputs inputs = map_set_inputs(maps, c->template);
		if (!inputs.needs_unsampled && !sample->is_truncated)
			return ANSWER_EVALUATE;
		*ret_id ^= (uint32_t)inputs.maps_hash;
	}
	for (size_t i = 0; i < sample->n_results; i++) {
		const struct sample_result *result = &sample->results[i];
		if (result->id == *ret_id)
			return result->matches ? ANSWER_YES : ANSWER_NO;
		has_other_value |=
			result->name == c->name_id && result->is_equality && result->matches;
	}
	if (c->template || sample->incomplete >> c->source & 1)
		return ANSWER_UNKNOWN;
	unsigned n = count_sample_names(sample, c->name_id);
	if (n == 0 || (n == 1 && has_other_value && c->test == MATCH_EQUAL))
		return ANSWER_NO;
	return c->test == MATCH_PRESENT ? ANSWER_YES : ANSWER_UNKNOWN;
}

static bool read_condition(struct match_hook *hook, const struct match_condition *c,
			   struct match_request *request, struct span *groups)
{
	struct sample_reader *reader = CONTAINER_OF(hook, struct sample_reader, hook);
	uint32_t id;
	enum sample_answer answer = sample_answer_of(reader->sample, c, reader->maps, &id);

	if (answer == ANSWER_EVALUATE)
		return match_one_condition(c, request, groups);
	if (answer != ANSWER_UNKNOWN)
		return answer == ANSWER_YES;
	reader->unknown = c;
	return c->conf->invert;
}

struct sample_reader sample_reader_of(const struct request_sample *sample,
				      const struct map_set *maps)
{
	return (struct sample_reader){ { read_condition }, sample, maps, NULL };
}

/* ---- writing ---- */

uint32_t sample_listener_id(struct span name)
{
	return (uint32_t)hash_fixed(name, 0);
}

void sample_init(struct request_sample *sample, const struct conn_info *conn, struct span listener)
{
	const struct addr remote = conn_info_remote_addr(conn);
	const struct addr *local = conn_info_local_addr(conn);
	struct tls_peer peer;

	memset(sample, 0, offsetof(struct request_sample, text));
	sample->listener_id = sample_listener_id(listener);
	sample->local = prefix_of(local, WHOLE_ADDRESS_BITS);
	sample->port = addr_port(local);
	sample->client = sample->peer = prefix_of(&remote, WHOLE_ADDRESS_BITS);
	if (!conn_info_is_tls(conn))
		return;
	sample->is_tls = true;
	sample->is_tls12 = strcmp(conn_info_tls_version(conn), "TLSv1.2") == 0;
	sample->has_sni = conn_info_server_name(conn).len > 0;
	sample->has_certificate = conn_info_peer_cert(conn, NULL, &peer);
}

static uint16_t put_sample_text(struct request_sample *sample, size_t at, struct span text)
{
	if (text.len > SAMPLE_TEXT_BYTES - at) {
		sample->is_truncated = true;
		text.len = SAMPLE_TEXT_BYTES - at;
		while (text.len > 2 && memchr(text.at + text.len - 2, '%', 2))
			text.len--; /* a partial escape would be invalid */
	}
	if (text.len)
		memcpy(sample->text + at, text.at, text.len);
	return (uint16_t)text.len;
}

void sample_set_text(struct request_sample *sample, struct span method, struct span host,
		     struct span path)
{
	sample->method_len = put_sample_text(sample, 0, method);
	sample->host_len = put_sample_text(sample, sample->method_len, host);
	sample->path_len =
		put_sample_text(sample, (size_t)sample->method_len + sample->host_len, path);
}

static void add_sample_name(struct request_sample *sample, enum match_source source, uint16_t name)
{
	if (sample->n_names < SAMPLE_MAX_NAMES)
		sample->names[sample->n_names++] = name;
	else
		sample->incomplete |= (uint8_t)(1u << source);
}

static void add_sample_pairs(struct request_sample *sample, enum match_source source,
			     struct http_pairs pairs)
{
	for (struct http_pair pair; http_pairs_next(&pairs, &pair);)
		add_sample_name(sample, source, match_name_id(source, pair.name));
}

static void add_sample_names(struct request_sample *sample, const struct http_head *head)
{
	bool has_cookies = false;

	if (head->authority.len)
		add_sample_name(sample, MATCH_HEADER, HTTP_NAME_HOST);
	if (head->upgrade.len)
		add_sample_name(sample, MATCH_HEADER, HTTP_NAME_UPGRADE);
	for (size_t i = 0; i < head->n_headers; i++) {
		const struct http_header *header = &head->headers[i];
		add_sample_name(sample, MATCH_HEADER,
				header->id ?: match_name_id(MATCH_HEADER, header->name));
		has_cookies |= header->id == HTTP_NAME_COOKIE;
	}
	if (head->query.len)
		add_sample_pairs(sample, MATCH_QUERY, http_query_pairs(head->query));
	if (has_cookies)
		add_sample_pairs(sample, MATCH_COOKIE, http_cookie_pairs(head));
}

static bool has_any_word(const char *text, const char *const *words)
{
	while (*words && !strcasestr(text, *words))
		words++;
	return *words;
}

bool sample_name_is_credential(struct span name)
{
	static const char *const words[] = { "sess",   "sid",  "auth",    "token",  "jwt", "login",
					     "logged", "user", "api-key", "apikey", NULL };
	/* Many users have the same value, as of "user_lang" or "sidebar", or it names no user. */
	static const char *const except[] = { "srf",    "agent",   "sec-fetch", "side",     "lang",
					      "locale", "country", "region",    "currency", "theme",
					      "pref",   "consent", NULL };
	char text[64];

	snprintf(text, sizeof(text), "%.*s", SPAN_FMT(name));
	return has_any_word(text, words) && !has_any_word(text, except);
}

/* Leaves out a string that does not fit. */
static void add_sample_string(char *list, size_t size, struct span name, const char *separator,
			      struct span value)
{
	size_t len = 0;

	while (list[len])
		len += strlen(list + len) + 1;
	if (len + name.len + value.len + 3 <= size)
		snprintf(list + len, size - len, "%.*s%s%.*s", SPAN_FMT(name), separator,
			 SPAN_FMT(value));
}

void sample_set_cacheable(struct request_sample *sample, const struct http_head *request,
			  const struct http_head *response)
{
	sample->cache_status =
		response->status == 206 || response->status == 304 ? 200 : response->status;
	for (size_t i = 0; i < request->n_headers; i++) {
		if (sample_name_is_credential(request->headers[i].name))
			add_sample_string(sample->credentials, sizeof(sample->credentials),
					  request->headers[i].name, "", SPAN_LIT(""));
	}
	for (int pass = 0; pass < 2; pass++) { /* other cookies must not displace a session's */
		struct http_pairs cookies = http_cookie_pairs(request);

		for (struct http_pair cookie; http_pairs_next(&cookies, &cookie);) {
			/* A cookie that has no name is all value, perhaps with base64 padding. */
			if (!cookie.value.len || cookie.value.at[0] == '=')
				cookie.name = SPAN_LIT("_");
			if (sample_name_is_credential(cookie.name) == (pass == 0))
				add_sample_string(sample->credentials, sizeof(sample->credentials),
						  cookie.name, "=", SPAN_LIT(""));
		}
	}
	for (size_t i = 0; i < response->n_headers; i++) {
		const struct http_header *header = &response->headers[i];
		bool is_hidden = header->id == HTTP_NAME_SET_COOKIE || header->id == HTTP_NAME_ETAG;

		if (is_hidden || header->id == HTTP_NAME_VARY || header->id == HTTP_NAME_EXPIRES ||
		    header->id == HTTP_NAME_LAST_MODIFIED ||
		    span_ieq(span_from(header->name, header->name.len - 8), SPAN_LIT("-control")))
			add_sample_string(sample->response, sizeof(sample->response), header->name,
					  ":", is_hidden ? SPAN_LIT("") : header->value);
	}
}

/* In a full sample, a match replaces a mismatch: it also rules out the other values of its name. */
static void add_sample_result(struct request_sample *sample, const struct match_condition *c,
			      const struct map_set *maps, bool matches)
{
	struct sample_result result = { 0, c->name_id, matches, c->test == MATCH_EQUAL };
	enum sample_answer answer = sample_answer_of(sample, c, maps, &result.id);

	if (answer == ANSWER_EVALUATE || answer == (matches ? ANSWER_YES : ANSWER_NO))
		return;
	if (sample->n_results < SAMPLE_MAX_RESULTS) {
		sample->results[sample->n_results++] = result;
		return;
	}
	for (size_t i = SAMPLE_MAX_RESULTS; matches && i-- > 0;) {
		if (!sample->results[i].matches) {
			sample->results[i] = result;
			return;
		}
	}
}

void sample_assume(struct request_sample *sample, const struct match *match,
		   const struct map_set *maps)
{
	const struct match_condition *c;

	for (size_t i = 0; (c = match_condition_at(match, i)); i++) {
		if (!c->conf->invert)
			add_sample_name(sample, c->source, c->name_id);
		add_sample_result(sample, c, maps, !c->conf->invert);
	}
}

struct sample_writer {
	struct match_hook hook;
	struct request_sample *sample;
	const struct map_set *maps;
};

/* Only a route's last condition fails. The lookup thus visits every condition, also of the routes
 * that the request would fall to if its own were removed. */
static bool write_condition(struct match_hook *hook, const struct match_condition *c,
			    struct match_request *request, struct span *groups)
{
	struct sample_writer *writer = CONTAINER_OF(hook, struct sample_writer, hook);

	add_sample_result(writer->sample, c, writer->maps, match_one_condition(c, request, groups));
	return c->is_last == c->conf->invert;
}

void sample_set_request(struct request_sample *sample, const struct service *service,
			const struct map_set *maps, struct match_request *request,
			struct guard_request *guards)
{
	struct sample_writer writer = { { write_condition }, sample, maps };
	const struct http_head *head = request->head;
	const struct guard_link *link;
	struct route_selection unused;

	sample->version = MAX(head->version_major, (uint8_t)1);
	sample->body_bytes = head->has_length ? head->body_length : 0;
	sample->client = prefix_of(request->client, WHOLE_ADDRESS_BITS);
	sample->is_secure = request->secure;
	sample->is_preflight = cors_is_preflight(head);
	sample_set_text(sample, head->method_text, head->host,
			span_starts(head->path, SPAN_LIT("/")) ? head->path : request->path);
	add_sample_names(sample, head);
	request->hook = &writer.hook;
	if (service->routes.has_conditions)
		(void)route_select(service, request, &unused);
	request->hook = NULL;
	for (size_t i = 0; guards && (link = guard_chain_at(guards->chain, i)); i++)
		(void)guard_preview(link, guards, &writer.hook);
}
