/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_path_query: the path is rewritten first. Parameters keep their order.
 */
#include "edge/route/rewrite_path_query.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"
#include "edge/log/variables.h"
#include "edge/match/wildcard.h"

struct rewrite {
	const struct rewrite_conf *conf; /* borrowed */
	struct span prefix;              /* borrowed; the route's, decoded, without a last slash */
	struct var_template *path;       /* owned; the replacement; NULL: unchanged */
	struct var_template **values;    /* owned; one for each parameter in `set` */
	struct var_template *query;      /* owned; `query.replace`; NULL: none */
	struct response_rewrite *response; /* owned; NULL: none */
};

bool rewrite_changes_url(const struct rewrite_conf *conf)
{
	return conf->prefix || conf->path || conf->query.replace || conf->query.n_remove ||
	       conf->query.n_set;
}

static int compile_rewrite_template(const char *const *text, struct var_template **ret_template,
				    const void **ret_place, char *reterr)
{
	int r = var_compile(edge_vars, span_str(*text), ret_template, reterr);

	if (r < 0)
		*ret_place = text;
	return err_pass(r);
}

/* A trailing slash stays with the rest of the path, so that two segments cannot merge. */
static size_t len_without_slash(struct span prefix)
{
	return prefix.len - span_ends(prefix, SPAN_LIT("/"));
}

static int rewrite_compile(struct rewrite *rewrite, const void **ret_place, char *reterr)
{
	const struct rewrite_conf *conf = rewrite->conf;
	int r = 0;

	rewrite->values = calloc(conf->query.n_set + 1, sizeof(struct var_template *));
	if (!rewrite->values)
		return err_new(-ENOMEM);
	if (conf->path || conf->prefix)
		r = compile_rewrite_template(conf->path ? &conf->path : &conf->prefix,
					     &rewrite->path, ret_place, reterr);
	for (size_t i = 0; r == 0 && i < conf->query.n_set; i++)
		r = compile_rewrite_template(&conf->query.set[i].value, &rewrite->values[i],
					     ret_place, reterr);
	if (r == 0 && conf->query.replace)
		r = compile_rewrite_template(&conf->query.replace, &rewrite->query, ret_place,
					     reterr);
	if (r == 0)
		r = response_rewrite_new(conf->response, &rewrite->response, ret_place, reterr);
	return err_pass(r);
}

int rewrite_new(const struct rewrite_conf *conf, struct span prefix, struct rewrite **ret_rewrite,
		const void **ret_place, char *reterr)
{
	struct rewrite *rewrite;

	*ret_rewrite = NULL;
	rewrite = calloc(1, sizeof(*rewrite));
	if (!rewrite)
		return err_new(-ENOMEM);
	rewrite->conf = conf;
	rewrite->prefix = span_first(prefix, len_without_slash(prefix));
	int r = rewrite_compile(rewrite, ret_place, reterr);
	if (r == 0 && (rewrite->response || rewrite_changes_url(conf)))
		*ret_rewrite = TAKE(rewrite);
	rewrite_free(rewrite);
	return err_pass(r);
}

void rewrite_free(struct rewrite *rewrite)
{
	if (!rewrite)
		return;
	for (size_t i = 0; rewrite->values && i < rewrite->conf->query.n_set; i++)
		var_free(rewrite->values[i]);
	free(rewrite->values);
	var_free(rewrite->path);
	var_free(rewrite->query);
	response_rewrite_free(rewrite->response);
	free(rewrite);
}

const struct response_rewrite *rewrite_response_rules(const struct rewrite *rewrite)
{
	return rewrite ? rewrite->response : NULL;
}

void rewrite_key_vars(const struct rewrite *rewrite, struct buf *out)
{
	if (!rewrite)
		return;
	if (rewrite->path)
		edge_vars_vary_key(rewrite->path, out);
	if (rewrite->query)
		edge_vars_vary_key(rewrite->query, out);
	for (size_t i = 0; i < rewrite->conf->query.n_set; i++)
		edge_vars_vary_key(rewrite->values[i], out);
}

static int rewrite_path(const struct rewrite *rewrite, const struct http_head *request,
			struct request_info *info, struct arena *arena, struct url_target *to)
{
	struct span rest = rewrite->conf->path
				   ? SPAN_LIT("")
				   : span_from(request->path,
					       path_sent_offset(request->path, rewrite->prefix));
	struct span begin = uri_encode(var_expand(rewrite->path, info, arena), URI_PATH, arena);

	if (!begin.at)
		return err_new(-ENOBUFS);
	if (rewrite->conf->prefix)
		to->replacement = begin;
	if (span_starts(rest, SPAN_LIT("/")))
		begin = span_first(begin, len_without_slash(begin));
	rest = uri_encode(rest, URI_PATH, arena);
	bool rooted = span_starts(begin.len ? begin : rest, SPAN_LIT("/"));
	struct span path = span_str(arena_printf(arena, "%s%.*s%.*s", rooted ? "" : "/",
						 SPAN_FMT(begin), SPAN_FMT(rest)));
	if (!path.at)
		return err_new(-ENOBUFS);
	if (uri_path_has_dotdot(path))
		return REWRITE_TRAVERSAL;
	to->path = uri_one_slash(path);
	return REWRITE_DONE;
}

/* Tests whether the parameter is removed or replaced. */
static bool parameter_is_dropped(const struct rewrite_query_conf *conf, struct span name)
{
	for (size_t i = 0; i < conf->n_set; i++) {
		if (span_eq(name, span_str(conf->set[i].name)))
			return true;
	}
	for (size_t i = 0; i < conf->n_remove; i++) {
		struct span star;

		if (wildcard_match(name, span_str(conf->remove[i]), &star))
			return true;
	}
	return false;
}

struct query_buf {
	uint8_t *at;
	size_t len;
};

static void query_append(struct query_buf *text, struct span bytes)
{
	if (bytes.len)
		memcpy(text->at + text->len, bytes.at, bytes.len);
	text->len += bytes.len;
}

static void query_separate(struct query_buf *text)
{
	if (text->len)
		query_append(text, SPAN_LIT("&"));
}

/* `ret_bytes` is the space that the parameters need in a query. Errors: -ENOBUFS. */
static int expand_parameters(const struct rewrite *rewrite, struct request_info *info,
			     struct arena *arena, struct span *ret_values, size_t *ret_bytes)
{
	const struct rewrite_query_conf *conf = &rewrite->conf->query;

	*ret_bytes = 0;
	for (size_t i = 0; i < conf->n_set; i++) {
		struct span value = var_expand(rewrite->values[i], info, arena);
		ret_values[i] = uri_encode(value, URI_PARAMETER, arena);
		if (!ret_values[i].at)
			return err_new(-ENOBUFS);
		*ret_bytes += strlen(conf->set[i].name) + ret_values[i].len + 2;
	}
	return 0;
}

/* An empty variable leaves an "&" at either end, as in "a=1&$query". Errors: -ENOBUFS. */
static int replace_query(const struct rewrite *rewrite, struct request_info *info,
			 struct arena *arena, struct span *ret_query)
{
	struct span query = uri_encode(var_expand(rewrite->query, info, arena), URI_TARGET, arena);

	if (!query.at)
		return err_new(-ENOBUFS);
	while (span_starts(query, SPAN_LIT("&")))
		query = span_from(query, 1);
	while (span_ends(query, SPAN_LIT("&")))
		query.len--;
	*ret_query = query;
	return 0;
}

static int rewrite_query(const struct rewrite *rewrite, struct span rest, struct request_info *info,
			 struct arena *arena, struct span *ret_query)
{
	const struct rewrite_query_conf *conf = &rewrite->conf->query;
	struct span parameter;
	struct span *values = arena_take(arena, (conf->n_set + 1) * sizeof(*values));
	struct query_buf query = { 0 };
	size_t n_bytes;

	int r = values ? expand_parameters(rewrite, info, arena, values, &n_bytes)
		       : err_new(-ENOBUFS);
	if (r < 0)
		return err_pass(r);
	query.at = arena_take_bytes(arena, rest.len + n_bytes + 1);
	if (!query.at)
		return err_new(-ENOBUFS);
	while (span_cut(&rest, '&', &parameter)) {
		if (parameter_is_dropped(conf, span_first(parameter, span_find(parameter, '='))))
			continue;
		query_separate(&query);
		query_append(&query, parameter);
	}
	for (size_t i = 0; i < conf->n_set; i++) {
		if (!values[i].len)
			continue;
		query_separate(&query);
		query_append(&query, span_str(conf->set[i].name));
		query_append(&query, SPAN_LIT("="));
		query_append(&query, values[i]);
	}
	*ret_query = span_of(query.at, query.len);
	return 0;
}

int rewrite_target(const struct rewrite *rewrite, const struct http_head *request,
		   struct request_info *info, struct arena *arena, struct url_target *ret_target)
{
	const struct rewrite_query_conf *query = &rewrite->conf->query;
	struct url_target to = { .path = request->path, .query = request->query };

	if (!rewrite_changes_url(rewrite->conf))
		return REWRITE_DONE;
	int r = rewrite->path ? rewrite_path(rewrite, request, info, arena, &to) : REWRITE_DONE;
	if (r == REWRITE_DONE && rewrite->query)
		r = replace_query(rewrite, info, arena, &to.query);
	if (r == REWRITE_DONE && (query->n_remove || query->n_set))
		r = rewrite_query(rewrite, to.query, info, arena, &to.query);
	if (r != REWRITE_DONE)
		return r < 0 ? err_pass(r) : r;
	to.target = span_str(arena_printf(arena, "%.*s%s%.*s", SPAN_FMT(to.path),
					  to.query.len ? "?" : "", SPAN_FMT(to.query)));
	if (!to.target.at)
		return err_new(-ENOBUFS);
	to.path = span_first(to.target, to.path.len);
	to.query = span_from(to.target, to.path.len + (to.query.len > 0));
	*ret_target = to;
	return REWRITE_DONE;
}
