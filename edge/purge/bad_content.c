/* SPDX-License-Identifier: Apache-2.0
 *
 * bad_content: each drain has a stamp that only grows, and is even while the content is bad. The
 * applied stamps are saved once their purges are on disk, so a restart neither skips nor repeats a
 * purge. Their keys are "edge", "region " and "region SERVICE".
 *
 * Each drained edge purges the copies at other edges itself. A purge from only one would be too
 * early for an edge that learns of the drain later, and supplies copies until then.
 */
#include "edge/purge/bad_content.h"

#include <stdio.h>

#include "core/admin/scopes.h"
#include "core/base/error.h"
#include "core/state/saved_state.h"

struct bad_content {
	const struct edge_env *env;
	struct local_purge *local;
	struct cluster_purge *cluster;
	json_t *stamps;
	const struct target_snapshot *targets; /* during bad_content_update() */
};

struct bad_drain {
	bool is_regional;
	const char *service; /* "": all */
	uint64_t stamp;
};

/* ---- the stamps ---- */

static json_t *bad_content_to_json(void *content)
{
	return json_incref(((struct bad_content *)content)->stamps);
}

static int bad_content_from_json(void *content, json_t *root)
{
	(void)json_object_update(((struct bad_content *)content)->stamps, root);
	return 0; /* a missing stamp only repeats a purge */
}

static struct saved_state bad_content_state = {
	.name = "bad-content.json",
	.file = &state_json,
	.max_bytes = 1 << 20,
	.to_json = bad_content_to_json,
	.from_json = bad_content_from_json,
	.unsaved = { LOG_LEVEL_ERROR, "edge.drains",
		     "cannot save the drains; a restart may purge the bad content again" },
};

static void bad_content_save(void *arg, const struct purge_result *purged)
{
	(void)arg;
	if (purged->r == 0)
		saved_state_changed(&bad_content_state);
}

static uint64_t bad_content_stamp(const struct bad_content *content, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(content->stamps, key));
}

/* ---- the purges ---- */

/* May edges outside the drain hold copies from this one? */
static bool bad_content_has_spread(const struct bad_content *content, const struct bad_drain *bad,
				   const struct service_conf *service)
{
	/* The drain of a region stops only the fills of services that a GTM steers. */
	if (bad->stamp % 2 &&
	    (!bad->is_regional || target_snapshot_row(content->targets, service->name)))
		return false;
	for (size_t i = 0; i < service->n_routes; i++) {
		const struct cache_rules_conf *cache = &service->routes[i].cache;

		if ((cache->shield &&
		     strcmp(cache->shield, content->env->initial->edge->node.region) == 0) ||
		    (cache->share != CACHE_SHARE_NONE && !bad->is_regional))
			return true;
	}
	return false;
}

/* It purges everything if a scope cannot express the name. */
static struct edge_purge bad_content_purge_of(const char *service, char scopes[SCOPES_MAX])
{
	snprintf(scopes, SCOPES_MAX, "purge:%s", service);
	return (struct edge_purge){ .kind = PURGE_ALL,
				    .how = PURGE_MODE_DELETE,
				    .text = SPAN_LIT("bad-content"),
				    .scopes = service[0] && !strpbrk(service, ",\n")
						      ? span_str(scopes)
						      : SPAN_NONE };
}

static int bad_content_purge_copies(struct bad_content *content, const struct bad_drain *bad)
{
	const struct edge_conf *edge = content->env->config->edge;
	char scopes[SCOPES_MAX], reterr[EDGE_PURGE_ERROR_MAX];
	int r = 0;

	for (size_t i = 0; r == 0 && content->env->daemon->cluster && i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		const struct edge_purge purge = bad_content_purge_of(service->name, scopes);

		if ((!bad->service[0] || strcmp(bad->service, service->name) == 0) &&
		    bad_content_has_spread(content, bad, service))
			r = cluster_purge_run(content->cluster, &purge, reterr, NULL, NULL);
	}
	return err_pass(r);
}

static void bad_content_apply(struct bad_content *content, const char *key,
			      const struct bad_drain *bad)
{
	char scopes[SCOPES_MAX], reterr[EDGE_PURGE_ERROR_MAX];
	uint64_t before = bad_content_stamp(content, key);

	if (bad->stamp <= before ||
	    json_object_set_new(content->stamps, key, json_integer((json_int_t)bad->stamp)) < 0)
		return;
	const struct edge_purge purge = bad_content_purge_of(bad->service, scopes);
	/* A new edge has supplied no copies during a drain that is over. */
	int r = before || bad->stamp % 2 == 0 ? bad_content_purge_copies(content, bad) : 0;
	if (r == 0)
		r = local_purge_run(content->local, &purge, reterr, bad_content_save, NULL);
	if (r == 0)
		return;
	json_integer_set(json_object_get(content->stamps, key), (json_int_t)before);
	LOG_ERROR("cache.bad_content", kv_err(r),
		  kv_str("msg", "cannot purge the bad content; the edge keeps trying"));
}

static void bad_content_follow_row(struct bad_content *content, const char *name)
{
	const struct span prefix = SPAN_LIT(RESCUE_BAD_CONTENT_PREFIX);
	struct bad_drain bad = { .is_regional = true };
	char key[SCOPES_MAX];

	if (!span_starts(span_str(name), prefix))
		return;
	struct span rest = span_str(name + prefix.len);
	size_t space = span_find(rest, ' ');
	if (space == rest.len || !span_to_u64(span_first(rest, space), UINT64_MAX, &bad.stamp))
		return;
	bad.service = name + prefix.len + space + 1;
	snprintf(key, sizeof(key), "region %s", bad.service);
	bad_content_apply(content, key, &bad);
}

void bad_content_update(struct bad_content *content, const struct target_snapshot *targets)
{
	if (!daemon_is_settled(content->env->daemon))
		return;
	content->targets = targets;
	if (!content->stamps && (content->stamps = json_object()))
		(void)saved_state_open(&bad_content_state, content);
	uint64_t stamp = MAX(bad_content_stamp(content, "edge"), UINT64_C(1));
	if ((stamp % 2 == 0) != ((content->env->drain_causes & DRAIN_BAD_CONTENT) != 0))
		bad_content_apply(content, "edge",
				  &(struct bad_drain){ .service = "", .stamp = stamp + 1 });
	for (size_t i = 0; targets && i < targets->routes.n_rows; i++)
		bad_content_follow_row(content, targets->routes.rows[i].service);
}

struct bad_content *bad_content_new(const struct edge_env *env, struct local_purge *local,
				    struct cluster_purge *cluster)
{
	struct bad_content *content = malloc(sizeof(*content));

	if (content)
		*content = (struct bad_content){ .env = env, .local = local, .cluster = cluster };
	return content;
}

void bad_content_free(struct bad_content *content)
{
	saved_state_close(&bad_content_state);
	if (content)
		json_decref(content->stamps);
	free(content);
}
