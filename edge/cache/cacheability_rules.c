/* SPDX-License-Identifier: Apache-2.0
 *
 * cacheability_rules: the response's own headers apply first, unless they are ignored. The
 * configuration supplies what they leave unset.
 */
#include "edge/cache/cacheability_rules.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/memory_store.h"
#include "edge/log/variables.h"

/* ---- what a shared cache may store ---- */

/* Checks the conditions of RFC 9111 3, the cheapest first. All must be met. */

/* The statuses whose caching rules are implemented (RFC 9111 3, 5.2.2.3). */
static bool status_is_understood(uint16_t status)
{
	return freshness_status_is_heuristic(status) || status == 302 || status == 303 ||
	       status == 307 || status == 400 || status == 403 || (status >= 500 && status <= 504);
}

/* With must-understand, no-store is only for caches that lack it (RFC 9111 5.2.2.3). */
static bool response_has_no_store(const struct freshness *fresh)
{
	return cache_control_has(&fresh->control, CACHE_NO_STORE) &&
	       !(cache_control_has(&fresh->control, CACHE_MUST_UNDERSTAND) &&
		 status_is_understood(fresh->status));
}

static bool request_has_no_store(const struct http_head *request)
{
	struct cache_control control;

	cache_control_of(request, &control);
	return cache_control_has(&control, CACHE_NO_STORE);
}

/* May the response to a request with credentials be shared (RFC 9111 3.5)? */
static bool storable_with_credentials(const struct freshness *fresh)
{
	return cache_control_has(&fresh->control, CACHE_PUBLIC) ||
	       cache_control_has(&fresh->control, CACHE_MUST_REVALIDATE) ||
	       fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSET;
}

static bool has_vary_star(const struct http_head *response)
{
	for (uint16_t i = 0; i < response->n_headers; i++) {
		if (response->headers[i].id == HTTP_NAME_VARY &&
		    http_list_has(response->headers[i].value, SPAN_LIT("*")))
			return true;
	}
	return false;
}

/* Storing needs a lifetime, `public`, or a heuristically cacheable status. */
static bool storing_is_allowed(const struct freshness *fresh)
{
	return fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSET ||
	       fresh->control.times_s[CACHE_MAX_AGE] != CACHE_UNSET || fresh->has_expires ||
	       cache_control_has(&fresh->control, CACHE_PUBLIC) ||
	       freshness_status_is_heuristic(fresh->status);
}

enum storable storable_check(const struct http_head *request, const struct http_head *response,
			     const struct freshness *fresh)
{
	if (request->method != HTTP_METHOD_GET && request->method != HTTP_METHOD_HEAD)
		return STORABLE_NOT_METHOD;
	if (fresh->status < 200 || fresh->status == 206 || fresh->status == 304 ||
	    (cache_control_has(&fresh->control, CACHE_MUST_UNDERSTAND) &&
	     !status_is_understood(fresh->status)))
		return STORABLE_NOT_STATUS;
	if (response_has_no_store(fresh))
		return STORABLE_NOT_NO_STORE;
	if (cache_control_has(&fresh->control, CACHE_PRIVATE))
		return STORABLE_NOT_PRIVATE;
	if (http_head_find(request, HTTP_NAME_AUTHORIZATION) && !storable_with_credentials(fresh))
		return STORABLE_NOT_AUTHORIZED;
	if (has_vary_star(response))
		return STORABLE_NOT_VARY;
	if (!storing_is_allowed(fresh))
		return STORABLE_NOT_ALLOWED;
	return request_has_no_store(request) ? STORABLE_NOT_REQUEST : STORABLE;
}

/* ---- a route's configuration ---- */

enum { RETERR_BYTES = 160, MEMORY_MAX_OBJECT_BYTES = 64 << 20 };

#define ACCEL_EXPIRES SPAN_LIT("X-Accel-Expires")

struct status_ttl {
	uint16_t from, to; /* an inclusive range of statuses */
	int64_t valid_s;
};

struct cache_rules {
	const struct cache_rules_conf *conf;
	struct cache *store;      /* a reference */
	struct status_ttl *valid; /* owned, conf->n_valid elements */
	struct var_template *
		*conditions; /* owned: the `bypass` templates, then those of `no_store` */
};

static const struct http_head no_headers;
static const char *const default_targets[] = { "CDN-Cache-Control" };

static bool parse_status_ttl(const struct cache_valid_conf *conf, struct status_ttl *ret_valid)
{
	struct span text = span_str(conf->status);
	uint64_t status;

	ret_valid->valid_s = conf->valid_ms / 1000;
	if (span_eq(text, SPAN_LIT("any"))) {
		ret_valid->from = 200;
		ret_valid->to = 599;
		return true;
	}
	if (text.len == 3 && span_ends(text, SPAN_LIT("xx")) && text.at[0] >= '2' &&
	    text.at[0] <= '5') {
		ret_valid->from = (uint16_t)((text.at[0] - '0') * 100);
		ret_valid->to = ret_valid->from + 99;
		return true;
	}
	if (!span_to_u64(text, 599, &status) || status < 200)
		return false;
	ret_valid->from = ret_valid->to = (uint16_t)status;
	return true;
}

static int compile_cache_conditions(struct cache_rules *rules, char *reterr)
{
	const struct cache_rules_conf *conf = rules->conf;

	rules->conditions =
		calloc(conf->n_bypass + conf->n_no_store + 1, sizeof(struct var_template *));
	if (!rules->conditions)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_bypass + conf->n_no_store; i++) {
		const char *text =
			i < conf->n_bypass ? conf->bypass[i] : conf->no_store[i - conf->n_bypass];
		int r = var_compile(edge_vars, span_str(text), &rules->conditions[i], reterr);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

int cache_rules_new(const struct cache_rules_conf *conf, struct cache *store,
		    struct cache_rules **ret_rules, char *reterr)
{
	struct cache_rules *rules = calloc(1, sizeof(*rules));

	if (!rules)
		return err_new(-ENOMEM);
	rules->conf = conf;
	rules->store = store ? cache_ref(store) : NULL;
	rules->valid = calloc(conf->n_valid + 1, sizeof(*rules->valid));
	if (!rules->valid) {
		cache_rules_free(rules);
		return err_new(-ENOMEM);
	}
	int r = compile_cache_conditions(rules, reterr);
	for (size_t i = 0; r == 0 && i < conf->n_valid; i++) {
		if (parse_status_ttl(&conf->valid[i], &rules->valid[i]))
			continue;
		snprintf(reterr, RETERR_BYTES,
			 "\"%.40s\" is not a status: expected 200, 4xx or any",
			 conf->valid[i].status);
		r = err_new(-EINVAL);
	}
	if (r < 0) {
		cache_rules_free(rules);
		return err_pass(r);
	}
	*ret_rules = rules;
	return 0;
}

void cache_rules_free(struct cache_rules *rules)
{
	if (!rules)
		return;
	for (size_t i = 0; rules->conditions && i < rules->conf->n_bypass + rules->conf->n_no_store;
	     i++)
		var_free(rules->conditions[i]);
	free(rules->conditions);
	free(rules->valid);
	cache_unref(rules->store);
	free(rules);
}

const struct cache_rules_conf *cache_rules_conf(const struct cache_rules *rules)
{
	return rules->conf;
}

uint64_t cache_rules_max_object(const struct cache_rules *rules)
{
	if (rules->conf->max_object_set)
		return rules->conf->max_object_bytes;
	return cache_has_disk(rules->store) ? UINT64_MAX : MEMORY_MAX_OBJECT_BYTES;
}

struct cache *cache_rules_store(const struct cache_rules *rules)
{
	return rules->store;
}

static bool any_condition_true(struct var_template *const *templates, size_t n, void *info,
			       struct arena *arena)
{
	for (size_t i = 0; i < n; i++) {
		struct span value = var_expand(templates[i], info, arena);
		/* A full arena counts as true, so the request goes to the origin. */
		if (!value.at || (value.len && !span_eq(value, SPAN_LIT("0"))))
			return true;
	}
	return false;
}

bool cache_rules_bypass(const struct cache_rules *rules, void *info, struct arena *arena)
{
	return any_condition_true(rules->conditions, rules->conf->n_bypass, info, arena);
}

bool cache_rules_no_store(const struct cache_rules *rules, void *info, struct arena *arena)
{
	return any_condition_true(rules->conditions + rules->conf->n_bypass,
				  rules->conf->n_no_store, info, arena);
}

bool cache_rules_ignore(const struct cache_rules *rules, struct span name)
{
	return span_in_nocase(name, rules->conf->ignore, rules->conf->n_ignore);
}

/* Joins all headers of one name. Returns an empty span if there are none or they do not fit. */
static struct span join_header_values(const struct http_head *head, struct span name,
				      struct buf *text)
{
	for (uint16_t i = 0; i < head->n_headers; i++) {
		if (!span_ieq(head->headers[i].name, name))
			continue;
		if (text->len)
			buf_add(text, SPAN_LIT(","));
		buf_add(text, head->headers[i].value);
	}
	return text->failed ? SPAN_NONE : buf_span(text);
}

/* nginx's X-Accel-Expires has seconds, or "@" and a Unix time. Returns the shortest TTL of the
 * valid values, or -1. */
static int64_t accel_expires_s(const struct cache_rules *rules, const struct http_head *response,
			       int64_t now_s)
{
	int64_t shortest_s = -1;

	for (uint16_t i = 0; i < response->n_headers; i++) {
		struct span rest = response->headers[i].value, value;
		uint64_t number;

		if (!span_ieq(response->headers[i].name, ACCEL_EXPIRES) ||
		    cache_rules_ignore(rules, ACCEL_EXPIRES))
			continue;
		while (span_cut(&rest, ',', &value)) {
			value = span_trim(value);
			bool is_time = span_starts(value, SPAN_LIT("@"));

			if (!span_to_u64(span_from(value, is_time), INT64_MAX, &number))
				continue;
			int64_t ttl_s = MIN(MAX((int64_t)number - (is_time ? now_s : 0), 0),
					    CACHE_FOREVER_S);
			shortest_s = shortest_s < 0 ? ttl_s : MIN(shortest_s, ttl_s);
		}
	}
	return shortest_s;
}

/* RFC 9213 2.2: the first valid targeted header replaces Cache-Control and Expires. */
static void read_targeted_header(const struct cache_rules *rules, const struct http_head *response,
				 int64_t accel_s, struct freshness *fresh)
{
	const struct cache_rules_conf *conf = rules->conf;
	const char *const *names = conf->targets_set ? conf->targets : default_targets;
	size_t n = conf->targets_set ? conf->n_targets : ARRAY_LEN(default_targets);
	struct buf text;
	bool found = false;

	buf_init(&text, 4096);
	for (size_t i = 0; i < n && !found; i++) {
		struct cache_control control;
		buf_reset(&text);
		struct span value = join_header_values(response, span_str(names[i]), &text);
		cache_control_init(&control);
		if (accel_s > 0 && span_ieq(span_str(names[i]), ACCEL_EXPIRES)) {
			control.times_s[CACHE_MAX_AGE] = accel_s;
			fresh->ttl_from_arrival = true;
		} else if (value.len == 0 || span_ieq(span_str(names[i]), ACCEL_EXPIRES) ||
			   !cache_control_read_targeted(&control, value)) {
			continue;
		}
		/* These lists would point into `text`. */
		control.no_cache_names = control.private_names = SPAN_NONE;
		fresh->control = control;
		fresh->has_expires = false;
		found = true;
	}
	buf_fini(&text);
}

static void read_response_freshness(const struct cache_rules *rules,
				    const struct http_head *response, int64_t now_s,
				    struct freshness *fresh)
{
	freshness_read(response, now_s, fresh);
	if (rules->conf->n_ignore) {
		if (cache_rules_ignore(rules, SPAN_LIT("Cache-Control")))
			cache_control_init(&fresh->control);
		if (cache_rules_ignore(rules, SPAN_LIT("Expires")))
			fresh->has_expires = false;
		if (cache_rules_ignore(rules, SPAN_LIT("Age")))
			fresh->age_s = 0;
	}
	int64_t accel_s = accel_expires_s(rules, response, now_s);
	read_targeted_header(rules, response, accel_s, fresh);
	if (accel_s ==
	    0) /* on every route, because the origin relies on it to keep a page private */
		fresh->control.flags |= 1u << CACHE_PRIVATE;
}

/* Caching these would let one bad request break a page for all clients. They are stored only if the
 * response allows it, or the configuration names the exact status. */
bool cache_rules_is_request_error(uint16_t status)
{
	return status == 400 || status == 406 || status == 408 ||
	       (status >= 411 && status <= 417) || (status >= 421 && status <= 431);
}

/* Returns the configured lifetime for a status, or -1 if there is none. */
static int64_t configured_ttl_s(const struct cache_rules *rules, uint16_t status)
{
	for (size_t i = 0; i < rules->conf->n_valid; i++) {
		const struct status_ttl *valid = &rules->valid[i];
		if (valid->from != valid->to && cache_rules_is_request_error(status))
			continue;
		if (status >= valid->from && status <= valid->to)
			return rules->valid[i].valid_s;
	}
	return -1;
}

bool cache_rules_has_ttl(const struct cache_rules *rules, uint16_t status)
{
	return configured_ttl_s(rules, status == 206 ? 200 : status) > 0;
}

/* RFC 9111 7.3: a cookie is private, unless the origin explicitly makes the response cacheable. */
static bool set_cookie_is_storable(const struct cache_rules *rules,
				   const struct http_head *response, enum freshness_source source)
{
	if (rules->conf->set_cookie == CACHE_COOKIE_STRIP ||
	    !http_head_find(response, HTTP_NAME_SET_COOKIE))
		return true;
	return rules->conf->set_cookie == CACHE_COOKIE_EXPLICIT && source >= FRESHNESS_EXPIRES;
}

bool is_request_specific(uint16_t status, enum storable verdict)
{
	return cache_rules_is_request_error(status) || verdict == STORABLE_NOT_AUTHORIZED ||
	       verdict == STORABLE_NOT_REQUEST;
}

int64_t cache_rules_pass_until_s(const struct cache_rules *rules, int64_t now_s)
{
	int64_t pass_ms = rules->conf->pass_ms;

	/* The current second may be nearly over, so it does not count. */
	return pass_ms ? now_s + 1 + (pass_ms + 999) / 1000 : now_s;
}

bool cache_rules_has_token(const struct cache_rules_conf *conf, const struct http_head *request)
{
	for (size_t i = 0; i < conf->n_token_headers; i++) {
		struct span name = span_str(conf->token_headers[i]);
		for (size_t k = 0; k < request->n_headers; k++) {
			if (http_name_reads_as(request->headers[k].name, name))
				return true;
		}
	}
	return false;
}

/* Returns what the response's own lifetime comes from. */
static enum freshness_source calculate_expiry(const struct cache_rules *rules,
					      struct freshness *fresh, int64_t sent_at_s,
					      int64_t now_s, struct reuse_expiry *ret_expiry)
{
	const struct cache_rules_conf *conf = rules->conf;
	/* Last-Modified alone does not say that a response is the same for every client. */
	const struct freshness_heuristic heuristic = {
		cache_control_has(&fresh->control, CACHE_PUBLIC) ? conf->heuristic_pct : 0,
		conf->heuristic_max_ms / 1000
	};
	const struct reuse_grace grace = { conf->swr_ms / 1000, conf->sie_ms / 1000 };
	enum freshness_source source;
	int64_t lifetime_s = freshness_lifetime_s(fresh, &heuristic, &source);
	int64_t configured_s =
		source < FRESHNESS_EXPIRES ? configured_ttl_s(rules, fresh->status) : -1;

	if (configured_s >= 0) { /* as if the response had set it */
		lifetime_s = fresh->control.times_s[CACHE_MAX_AGE] = configured_s;
		fresh->ttl_from_arrival = true;
	}
	reuse_expiry_init(fresh, lifetime_s, &grace, sent_at_s, now_s, ret_expiry);
	if (configured_s > 0)
		ret_expiry->flags |= REUSE_CONFIGURED_TTL;
	return source;
}

/* RFC 9111 also allows storing a response without a lifetime, and revalidating it for each client.
 * But an ETag often stands for a version, not for a user, and the edge cannot know which parts of a
 * request identify one. So the response must be one that may be served without asking. */
static bool is_declared_shared(const struct freshness *fresh, const struct reuse_expiry *expiry)
{
	bool may_be_stale = !(expiry->flags & (1u << CACHE_NO_CACHE | 1u << CACHE_MUST_REVALIDATE));

	return reuse_is_shareable(expiry) || (may_be_stale && expiry->sie_s > 0) ||
	       cache_control_has(&fresh->control, CACHE_PUBLIC);
}

bool cache_rules_may_share(const struct cache_rules *rules, const struct http_head *response,
			   int64_t now_s, struct reuse_expiry *ret_expiry)
{
	struct freshness fresh;

	read_response_freshness(rules, response, now_s, &fresh);
	if (fresh.status == 206)
		fresh.status = 200;
	(void)calculate_expiry(rules, &fresh, now_s, now_s, ret_expiry);
	return is_declared_shared(&fresh, ret_expiry) && !response_has_no_store(&fresh) &&
	       !cache_control_has(&fresh.control, CACHE_PRIVATE);
}

enum storable cache_rules_evaluate(const struct cache_rules *rules, const struct http_head *request,
				   const struct http_head *response, int64_t sent_at_s,
				   int64_t now_s, struct reuse_expiry *ret_expiry)
{
	const struct cache_rules_conf *conf = rules->conf;
	struct freshness fresh;

	read_response_freshness(rules, response, now_s, &fresh);
	enum freshness_source source =
		calculate_expiry(rules, &fresh, sent_at_s, now_s, ret_expiry);
	/* storable_check() reads only Vary from this head. */
	const struct http_head *varies =
		cache_rules_ignore(rules, SPAN_LIT("Vary")) ? &no_headers : response;
	enum storable verdict = storable_check(request, varies, &fresh);
	bool is_later_verdict = verdict == STORABLE || verdict > STORABLE_NOT_AUTHORIZED;
	if (is_later_verdict && cache_rules_has_token(conf, request) &&
	    !storable_with_credentials(&fresh))
		return STORABLE_NOT_AUTHORIZED;
	if (verdict == STORABLE_NOT_REQUEST && !conf->client_cache_control)
		verdict = STORABLE;
	if (verdict == STORABLE && !set_cookie_is_storable(rules, response, source))
		return STORABLE_NOT_COOKIE;
	if (verdict == STORABLE && !is_declared_shared(&fresh, ret_expiry))
		return STORABLE_NOT_ALLOWED;
	/* A stale response is useless if it has no validator and may not be served stale. */
	bool has_validator = http_head_find(response, HTTP_NAME_ETAG) ||
			     http_head_find(response, HTTP_NAME_LAST_MODIFIED);
	if (verdict == STORABLE && !has_validator && ret_expiry->swr_s <= 0 &&
	    ret_expiry->sie_s <= 0 &&
	    (ret_expiry->stale_at_s <= now_s || (ret_expiry->flags & 1u << CACHE_NO_CACHE)))
		return STORABLE_NOT_ALLOWED;
	return verdict;
}

/* A response that is not shareable is revalidated by ETag only: see fill_add_conditions(). */
bool can_be_reused(const struct http_head *head, const struct reuse_expiry *lifetime)
{
	return reuse_is_shareable(lifetime) || lifetime->sie_s > 0 ||
	       http_head_find(head, HTTP_NAME_ETAG);
}

/* The edge adds these headers after the cache lookup, so a variant's key cannot hold them. */
bool cache_rules_varies_by_client(const struct cache_rules *rules, const struct http_head *head)
{
	static const char *const names[] = {
		"X-Forwarded-For",
		"X-Real-IP",
		"Forwarded",
		"Client-Cert",
		"X-SSL-Client-Subject",
		"X-SSL-Client-Fingerprint",
		"X-SSL-Client-Verify",
	};

	if (cache_rules_ignore(rules, SPAN_LIT("Vary")))
		return false;
	for (uint16_t i = 0; i < head->n_headers; i++) {
		for (size_t n = 0; head->headers[i].id == HTTP_NAME_VARY && n < ARRAY_LEN(names);
		     n++) {
			if (http_list_has(head->headers[i].value, span_str(names[n])))
				return true;
		}
	}
	return false;
}

/* True if only the client that caused the fetch may receive the header. */
static bool is_unshared_header(const struct cache_rules *rules, const struct cache_control *control,
			       const struct http_header *header)
{
	if (header->id == HTTP_NAME_SET_COOKIE && rules->conf->set_cookie != CACHE_COOKIE_EXPLICIT)
		return true;
	return http_list_has(control->no_cache_names, header->name) ||
	       http_list_has(control->private_names, header->name);
}

int cache_rules_strip(const struct cache_rules *rules, struct http_head *response,
		      struct arena *arena, struct cache_stripped *ret_stripped)
{
	struct cache_stripped *stripped = ret_stripped;
	struct surrogate_keys tags;
	struct cache_control control;
	uint16_t n = 0;

	cache_control_of(response, &control);
	int r = surrogate_keys_init(&tags, response, arena);
	if (r == 0)
		r = http_head_init(&stripped->unshared, arena);
	for (uint16_t i = 0; r == 0 && i < response->n_headers; i++) {
		const struct http_header header = response->headers[i];
		if (is_tag_header(header.name))
			surrogate_keys_read(&tags, header.value);
		else if (is_unshared_header(rules, &control, &header))
			r = http_head_append(&stripped->unshared, header);
		else if (header.id != HTTP_NAME_AGE)
			response->headers[n++] = header;
	}
	if (r < 0)
		return err_pass(r);
	response->n_headers = n;
	stripped->n_tags = (uint16_t)tags.n;
	stripped->tags = tags.hashes;
	return 0;
}

void cache_rules_strip_trailers(const struct cache_rules *rules, const struct http_head *response,
				struct http_head *trailers)
{
	struct cache_control control;
	uint16_t n = 0;

	cache_control_of(response, &control);
	for (uint16_t i = 0; i < trailers->n_headers; i++) {
		if (!is_unshared_header(rules, &control, &trailers->headers[i]))
			trailers->headers[n++] = trailers->headers[i];
	}
	trailers->n_headers = n;
}
