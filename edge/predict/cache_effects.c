/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_effects: finds requests that would begin to share cached responses with other users. It
 * rebuilds the request with dummy credentials, and changes one at a time. If the origin would see
 * the change and the cache key would not, users who differ in that credential share a response.
 */
#include "edge/cache/cacheability_rules.h"
#include "edge/predict/predict_priv.h"

enum { MAX_CREDENTIALS = 31, CERTIFICATE = 1 }; /* bit 0 of a mask is the client certificate */

struct cache_trial {
	const struct request_sample *sample;
	struct arena *arena;
	struct http_head response;
	size_t n;
	const char *names[MAX_CREDENTIALS + 1]; /* as in the sample */
	uint32_t cookies, certain;              /* masks; `certain` ones identify a user */
};

/* What one configuration does with the request. */
struct cache_exposure {
	uint32_t keyed, sent; /* masks of the credentials in the key, and in the origin request */
	bool own, anonymous;  /* the response to such a request is shared */
	bool stores, reads;   /* by `no_store` and `bypass` */
};

static void add_credential(struct cache_trial *trial, const char *name, bool is_certain)
{
	for (size_t i = 1; i <= trial->n; i++) {
		if (strcasecmp(trial->names[i], name) == 0)
			return;
	}
	if (trial->n == MAX_CREDENTIALS)
		return;
	trial->names[++trial->n] = name;
	trial->cookies |= (uint32_t)span_ends(span_str(name), SPAN_LIT("=")) << trial->n;
	trial->certain |= (uint32_t)is_certain << trial->n;
}

static void add_trial_header(struct http_head *head, struct span name, struct span value)
{
	(void)http_head_append(
		head, (struct http_header){ name, value, (uint16_t)http_name_lookup(name) });
}

static struct http_head trial_request(const struct cache_trial *trial, size_t changed)
{
	struct http_head head = replay_head(trial->sample, trial->arena);
	const char *cookies = NULL;

	head.headers = arena_take(trial->arena, MAX_CREDENTIALS * sizeof(*head.headers));
	if (!head.headers)
		return head;
	head.max_headers = MAX_CREDENTIALS;
	for (size_t i = 1; i <= trial->n; i++) {
		const char *value = i == changed ? "2" : "1";

		if (trial->cookies >> i & 1)
			cookies = arena_printf(trial->arena, "%s%s%s%s", cookies ?: "",
					       cookies ? "; " : "", trial->names[i], value);
		else
			add_trial_header(&head, span_str(trial->names[i]), span_str(value));
	}
	if (cookies)
		add_trial_header(&head, SPAN_LIT("Cookie"), span_str(cookies));
	return head;
}

/* The rebuilt request has no certificate and no authenticated user. */
static bool key_has_identity(const struct var_template *vars)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; vars && (def = var_at(vars, i, &rest)); i++) {
		if (strstr(def->name, "user") || strstr(def->name, "claim_") ||
		    (strstr(def->name, "tls_client_") && !strstr(def->name, "verify")))
			return true;
	}
	return false;
}

static bool any_names_certificate(const struct cache_trial *trial, const char **texts, size_t n)
{
	while (n && !strstr(texts[n - 1], "tls_client_"))
		n--;
	return n && trial->sample->has_certificate;
}

static bool is_shared_response(const struct cache_trial *trial, const struct cache_rules *rules,
			       const struct http_head *request)
{
	int64_t now_s = trial->sample->wall_s;
	struct reuse_expiry expiry;

	if (cache_rules_evaluate(rules, request, &trial->response, now_s, now_s, &expiry) ||
	    cache_rules_varies_by_client(rules, &trial->response))
		return false;
	return reuse_is_shareable(&expiry) || expiry.sie_s > 0;
}

/* Applies the header rules to `head`, and returns the key as rewrite_cache_key() and Vary make it.
 */
static struct span trial_key(const struct cache_trial *trial, const struct replay *replay,
			     struct request_info *info, struct http_head *head)
{
	const struct var_template *vars[] = { replay->service->key_vars, replay->route->key_vars };
	const struct cache_rules *rules = replay->route->cache;
	struct cache_key key = { 0 };
	struct span vary = SPAN_NONE;

	(void)header_rules_apply(replay->service->request_rules, info, head);
	(void)header_rules_apply(replay->route->request_rules, info, head);
	(void)cache_key_make(&cache_rules_conf(rules)->key, head, trial->arena, &key);
	for (size_t i = 0; i < ARRAY_LEN(vars); i++) {
		if (vars[i])
			(void)cache_key_add(&key, var_expand(vars[i], info, trial->arena),
					    trial->arena, &key);
	}
	if (!cache_rules_ignore(rules, SPAN_LIT("Vary")))
		(void)cache_vary_names(&trial->response, SPAN_NONE, trial->arena, &vary);
	(void)cache_key_vary(&key, vary, head, trial->arena, &key);
	return key.text;
}

static struct cache_exposure exposure_of(const struct cache_trial *trial,
					 const struct replay_config *in,
					 const struct replay *replay)
{
	const struct cache_rules *rules = replay->route ? replay->route->cache : NULL;
	struct cache_exposure found = { .sent = trial->certain & CERTIFICATE };
	struct http_head received, sent = replay_head(trial->sample, trial->arena), first = sent;
	struct replay_subject subject;
	struct span first_key = SPAN_NONE;

	if (!rules || replay->failure || !replay_n_pools(replay))
		return found;
	const struct cache_rules_conf *conf = cache_rules_conf(rules);
	found.anonymous = is_shared_response(trial, rules, &sent);
	for (size_t i = 0; i <= trial->n; i++) {
		received = trial_request(trial, i);
		sent = trial_request(trial, i);
		struct request_info *info = replay_describe(in, trial->sample, &received, &subject);
		struct span key = trial_key(trial, replay, info, &sent);

		if (i == 0) {
			first = sent;
			first_key = key;
			found.own = is_shared_response(trial, rules, &sent);
			found.stores =
				!cache_rules_no_store(rules, info, trial->arena) &&
				!any_names_certificate(trial, conf->no_store, conf->n_no_store);
			found.reads = !cache_rules_bypass(rules, info, trial->arena) &&
				      !any_names_certificate(trial, conf->bypass, conf->n_bypass);
		}
		found.keyed |= (uint32_t)!span_eq(key, first_key) << i;
		for (size_t k = 0; k < MIN(sent.n_headers, first.n_headers); k++)
			found.sent |=
				(uint32_t)!span_eq(sent.headers[k].value, first.headers[k].value)
				<< i;
	}
	if (key_has_identity(replay->service->key_vars) ||
	    key_has_identity(replay->route->key_vars))
		found.keyed = UINT32_MAX;
	return found;
}

/* If the route names a session cookie, a request without it is anonymous. */
static bool names_session(const char **texts, size_t n)
{
	while (n && !(sample_name_is_credential(span_str(texts[n - 1])) &&
		      !strstr(texts[n - 1], "header_")))
		n--;
	return n > 0;
}

static void add_sampled_headers(struct cache_trial *trial, const char *const *names, size_t n,
				bool is_certain)
{
	for (size_t i = 0; i < n; i++) {
		if (!sample_lacks(trial->sample, MATCH_HEADER, names[i]))
			add_credential(trial, names[i], is_certain);
	}
}

static void cache_trial_init(struct cache_trial *trial, const struct replay *was,
			     const struct cache_rules_conf *conf)
{
	const struct request_sample *sample = trial->sample;

	for (const char *at = sample->response; *at; at += strlen(at) + 1) {
		struct span value = span_str(at), name = SPAN_NONE;

		(void)span_cut(&value, ':', &name);
		add_trial_header(&trial->response, name, value);
	}
	add_sampled_headers(trial, conf->token_headers, conf->n_token_headers, true);
	for (const char *at = sample->credentials; *at; at += strlen(at) + 1)
		add_credential(trial, at, sample_name_is_credential(span_str(at)));
	if (was->route)
		add_sampled_headers(trial, was->route->conf->cache.key.headers,
				    was->route->conf->cache.key.n_headers, false);
}

static const char *credentials_text(const struct cache_trial *trial, uint32_t personal)
{
	return personal & trial->cookies   ? "cookies"
	       : personal & CERTIFICATE    ? "a client certificate"
	       : personal & trial->certain ? "credentials"
					   : "a header that leaves the cache key";
}

void cache_effects(struct predictor *p, const struct request_sample *sample,
		   const struct replay *was, const struct replay *will)
{
	struct cache_trial trial = { .sample = sample,
				     .arena = &p->arena,
				     .certain = sample->has_certificate ? CERTIFICATE : 0 };

	if (!sample->cache_status || !will->route->cache ||
	    http_head_init(&trial.response, &p->arena) < 0)
		return;
	trial.response.status = sample->cache_status;
	const struct cache_rules_conf *conf = cache_rules_conf(will->route->cache);
	cache_trial_init(&trial, was, conf);
	const struct cache_exposure before = exposure_of(&trial, &p->before, was),
				    after = exposure_of(&trial, &p->after, will);
	uint32_t personal = trial.certain, lost = before.keyed & ~after.keyed & after.sent;

	if (!personal && !names_session(conf->key.cookies, conf->key.n_cookies) &&
	    !names_session(conf->no_store, conf->n_no_store))
		personal = trial.cookies;
	personal = after.keyed & trial.certain || !lost ? personal : lost;
	if (after.keyed & personal || !(after.sent & personal))
		return;
	bool was_private = before.keyed & personal || !(before.sent & personal);
	const char *with = credentials_text(&trial, personal);

	if (after.stores && after.own && !(before.stores && !was_private && before.own))
		prediction_add(&p->report, EFFECT_WARNING, route_effects_subject(p, will),
			       "have %s, and would share their cached responses with other users",
			       with);
	else if (after.reads && after.anonymous &&
		 (before.sent && (!before.reads || was_private) ? before.anonymous || after.own
								: after.own && !before.own))
		prediction_add(&p->report, EFFECT_WARNING, route_effects_subject(p, will),
			       "have %s, and would get the cached responses of anonymous users",
			       with);
}
