/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_watch: sends one request at a time to etcd or Kubernetes. After a failure it tries the
 * next server, with exponential backoff.
 *
 * A hung server looks like a quiet watch, and libcurl cannot await an HTTP/2 PING. A watch is
 * therefore renewed from its last position, which makes the server respond. Kubernetes ends a watch
 * on request; etcd does not, so its watch is ended when it is quiet.
 */
#include "edge/discover/registry_watch.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/event/thread_pool.h"

#define REGISTRY_KIND OBJ_KIND('r', 'g', 's', 't')

enum {
	MAX_TEXT_BYTES = 8 << 20, /* of a response, and of a watch line */
	LARGE_BYTES = 64 * 1024,  /* a larger response is parsed in the background */
	MAX_REQUEST_BYTES = 16 * 1024,
	MAX_URL_BYTES = 4096,
	RESPONSE_MS = 10000,
	SILENCE_MS = 45000,     /* fails a watch that the server should end */
	QUIET_MS = 20000,       /* ends any other watch */
	RELIST_MS = 290 * 1000, /* limits how much history the server searches for a renewal */
	WAIT_MS = 200,          /* after a failure; doubled with each */
	MAX_DOUBLED = 6,
	STABLE_MS = 2000, /* a watch that stays open this long works */
};

struct registry {
	uint32_t kind;
	const struct registry_kind *type;
	struct discover *discover;
	const struct discover_setup *setup;
	struct discover_conf conf; /* a shallow copy, at an address that `state` can keep */
	void *state;               /* owned; private to `type` */
	struct registry_entries entries, unready;
	struct registry_request request;
	struct http_call *fetch; /* NULL: none is in flight */
	struct parse_job *job;   /* NULL: none is in flight */
	struct buf line;         /* the unparsed part of a watch response */
	size_t server;           /* number of the server in use */
	struct buf url;
	enum registry_outcome last; /* of the last watch line */
	char reason[REGISTRY_TEXT];
	unsigned n_failures; /* since a watch last worked */
	bool watch_works;    /* the current one has brought a change, or has lasted STABLE_MS */
	bool watch_failed;   /* the last one never worked: a successful list keeps the error */
	bool watch_has_data;
	bool is_renewal; /* the current watch continues the previous one */
	mono_t sent_at, listed_at;
	struct rng rng;
	struct loop_timer timer; /* during a watch: STABLE_MS; otherwise the next request */
};

/* ---- reported servers ---- */

/* A hash table of server lists. A registry reports keys in any order, so they are sorted on
 * reading, and the pool sees only real changes. */

struct registry_entry {
	UT_hash_handle hh;
	struct server_list list;
	bool is_marked; /* until the next sweep */
	uint8_t key[];
};

static void registry_entry_drop(struct registry_entries *entries, struct registry_entry *entry)
{
	TABLE_DELETE(entries->table, entry);
	entries->n_servers -= entry->list.n;
	server_list_fini(&entry->list);
	free(entry);
}

void registry_entries_remove(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry;

	for (; entries; entries = entries->unready) {
		TABLE_FIND(entries->table, key, entry);
		if (entry)
			registry_entry_drop(entries, entry);
	}
}

void registry_entries_clear(struct registry_entries *entries)
{
	struct registry_entry *entry, *next;

	for (; entries; entries = entries->unready) {
		TABLE_FOREACH (entries->table, entry, next)
			registry_entry_drop(entries, entry);
	}
}

void registry_entries_mark(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry;

	TABLE_FIND(entries->table, key, entry);
	if (entry)
		entry->is_marked = true;
}

void registry_entries_sweep(struct registry_entries *entries)
{
	struct registry_entry *entry, *next;

	TABLE_FOREACH (entries->table, entry, next) {
		if (entry->is_marked)
			entry->is_marked = false;
		else
			registry_entry_drop(entries, entry);
	}
}

static struct registry_entry *registry_entry_new(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry = calloc(1, sizeof(*entry) + key.len);

	if (!entry)
		return NULL;
	if (key.len)
		memcpy(entry->key, key.at, key.len);
	if (TABLE_ADD(entries->table, span_of(entry->key, key.len), entry))
		return entry;
	free(entry);
	return NULL;
}

int registry_entries_put(struct registry_entries *entries, struct span key,
			 const struct origin_conf *servers, size_t n)
{
	struct registry_entry *entry;
	struct server_list list;
	int r = server_list_make(servers, n, &list);

	if (r < 0)
		return err_pass(r);
	TABLE_FIND(entries->table, key, entry);
	if (!entry)
		entry = registry_entry_new(entries, key);
	if (!entry) {
		server_list_fini(&list);
		return err_new(-ENOMEM);
	}
	entries->n_servers += n - entry->list.n;
	server_list_fini(&entry->list);
	entry->list = list;
	return 0;
}

static int compare_entry_keys(const void *a, const void *b)
{
	const struct registry_entry *first = *(const struct registry_entry *const *)a;
	const struct registry_entry *second = *(const struct registry_entry *const *)b;

	return span_compare(span_of(first->key, first->hh.keylen),
			    span_of(second->key, second->hh.keylen));
}

int registry_entries_read(const struct registry_entries *entries, struct origin_conf **ret_servers)
{
	size_t n_entries = TABLE_COUNT(entries->table), i = 0, n = 0;
	CLEANUP(free_drop)
	struct registry_entry **sorted = calloc(n_entries + 1, sizeof(struct registry_entry *));
	struct origin_conf *servers = calloc(entries->n_servers + 1, sizeof(*servers));
	struct registry_entry *entry, *next;

	if (!sorted || !servers) {
		free(servers);
		return err_new(-ENOMEM);
	}
	TABLE_FOREACH (entries->table, entry, next)
		sorted[i++] = entry;
	if (n_entries)
		qsort(sorted, n_entries, sizeof(struct registry_entry *), compare_entry_keys);
	for (i = 0; i < n_entries; i++) {
		for (size_t j = 0; j < sorted[i]->list.n; j++)
			servers[n++] = sorted[i]->list.servers[j];
	}
	*ret_servers = servers;
	return 0;
}

/* ---- the watch ---- */

static void registry_publish(struct registry *registry)
{
	CLEANUP(free_drop) struct origin_conf *servers = NULL;
	CLEANUP(free_drop) struct origin_conf *unready = NULL;
	char error[REGISTRY_TEXT] = "";

	if ((registry->type->fill && registry->type->fill(registry->state, error) < 0) ||
	    registry_entries_read(&registry->entries, &servers) < 0 ||
	    registry_entries_read(&registry->unready, &unready) < 0)
		return; /* retried on the next change */
	const struct discover_answer response = {
		.servers = servers,
		.n = registry->entries.n_servers,
		.unready = registry->type->tracks_unready ? unready : NULL,
		.n_unready = registry->unready.n_servers,
		.error = registry->watch_failed ? discover_report(registry->discover).error : error,
	};
	discover_publish_answer(registry->discover, &response);
}

static void watch_confirm(struct registry *registry)
{
	registry->watch_works = true;
	registry->watch_failed = false;
	registry->n_failures = 0;
	registry_publish(registry);
}

/* Lists again after a delay. Half of it is random, so that many edges do not return together. */
static void registry_back_off(struct registry *registry)
{
	registry->n_failures++;
	registry->type->relist(registry->state);
	uint64_t wait_ms = (uint64_t)WAIT_MS << MIN(registry->n_failures, (unsigned)MAX_DOUBLED);
	wait_ms = wait_ms / 2 + rng_below(&registry->rng, wait_ms / 2 + 1);
	loop_timer_set(&registry->timer,
		       mono_add_ms(loop_now(registry->setup->loop), (int64_t)wait_ms));
}

/* The URL's userinfo is left out. So is its query, because each new text is logged. */
static void registry_fail(struct registry *registry, const char *reason)
{
	const char *url = buf_text(&registry->url) ?: "", *at = strrchr(url, '@');
	const char *rest = at ? at + 1 : url;

	discover_fail(registry->discover, "%.*s%.*s: %s%s",
		      at ? (int)(strcspn(url, "/") + strlen("//")) : 0, url,
		      (int)strcspn(rest, "?"), rest, registry->request.streams ? "watch: " : "",
		      reason);
	registry->watch_failed = registry->request.streams && !registry->watch_works;
	registry->server++;
	registry_back_off(registry);
}

static void registry_send(struct registry *registry);

static void registry_advance(struct registry *registry, enum registry_outcome outcome)
{
	switch (outcome) {
	case REGISTRY_CHANGED:
		registry_publish(registry);
		registry_send(registry);
		return;
	case REGISTRY_UNCHANGED:
		registry_send(registry);
		return;
	case REGISTRY_RELIST:
		registry_back_off(registry);
		return;
	case REGISTRY_ERROR:
		registry_fail(registry, registry->reason);
		return;
	}
	UNREACHABLE();
}

/* ---- watches ---- */

static enum registry_outcome parse_watch_line(struct registry *registry, struct span line)
{
	line = span_trim(line);
	if (!line.len)
		return REGISTRY_UNCHANGED;
	return registry->type->parse(registry->state, 200, line, registry->reason);
}

/* Parses all complete lines. False: the watch must end. */
static bool parse_watch_lines(struct registry *registry)
{
	struct span rest = buf_span(&registry->line);
	bool changed = false;

	registry->last = REGISTRY_UNCHANGED;
	for (size_t end; (end = span_find(rest, '\n')) < rest.len;
	     rest = span_from(rest, end + 1)) {
		registry->last = parse_watch_line(registry, span_first(rest, end));
		changed |= registry->last == REGISTRY_CHANGED;
		if (registry->last == REGISTRY_RELIST || registry->last == REGISTRY_ERROR)
			break;
	}
	buf_drop_front(&registry->line, registry->line.len - rest.len);
	if (changed)
		watch_confirm(registry);
	return registry->last == REGISTRY_UNCHANGED || registry->last == REGISTRY_CHANGED;
}

static bool on_watch_data(long status, struct span piece, void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	registry->watch_has_data = true;
	buf_add(&registry->line, piece);
	if (registry->line.failed) {
		snprintf(registry->reason, sizeof(registry->reason), "a line of more than %d bytes",
			 MAX_TEXT_BYTES);
		registry->last = REGISTRY_ERROR;
		return false;
	}
	return status != 200 || parse_watch_lines(registry);
}

/* Servers end a watch now and then, which is no failure. */
static enum registry_outcome watch_end_outcome(struct registry *registry, long status)
{
	if (registry->last == REGISTRY_RELIST || registry->last == REGISTRY_ERROR)
		return registry->last;
	if (status == 200)
		return REGISTRY_RELIST;
	return registry->type->parse(registry->state, status, buf_span(&registry->line),
				     registry->reason);
}

static bool watch_ended_as_planned(const struct registry *registry,
				   const struct http_call_response *response)
{
	int64_t age_ms = mono_diff_ms(loop_now(registry->setup->loop), registry->sent_at);

	if (response->status != 200 || registry->line.len || registry->last == REGISTRY_RELIST ||
	    registry->last == REGISTRY_ERROR)
		return false;
	if (registry->type->ends_watch)
		return response->r == 0 && age_ms >= (REGISTRY_WATCH_S - 1) * MS_PER_S;
	return response->r == -ETIMEDOUT && registry->watch_has_data;
}

static void watch_finish(struct registry *registry, const struct http_call_response *response)
{
	if (watch_ended_as_planned(registry, response)) {
		if (mono_diff_ms(loop_now(registry->setup->loop), registry->listed_at) >= RELIST_MS)
			registry->type->relist(registry->state);
		registry_send(registry);
	} else if (response->r < 0 && registry->last != REGISTRY_ERROR) {
		registry_fail(registry, response->error);
	} else {
		enum registry_outcome outcome = watch_end_outcome(registry, response->status);
		/* An etcd token may have expired. If the cause is another, the next try reports it.
		 */
		registry_advance(registry, registry->is_renewal && !registry->watch_works
						   ? REGISTRY_RELIST
						   : outcome);
	}
}

/* ---- requests ---- */

struct parse_job {
	struct job work;
	struct registry *registry; /* loop thread only; NULL: it has stopped */
	json_t *answer;            /* owned; NULL: see `error` */
	char error[REGISTRY_TEXT];
	size_t len;
	uint8_t text[];
};

static void parse_job_run(struct job *work)
{
	struct parse_job *job = CONTAINER_OF(work, struct parse_job, work);

	job->answer = json_from(span_of(job->text, job->len), MAX_TEXT_BYTES, job->error,
				sizeof(job->error));
}

static void on_registry_parsed(struct mail *mail, bool dropped)
{
	struct parse_job *job = CONTAINER_OF(mail, struct parse_job, work.mail);
	struct registry *registry = job->registry;

	if (registry)
		registry->job = NULL;
	if (registry && !dropped && job->answer)
		registry_advance(registry, registry->type->parse_json(registry->state, job->answer,
								      registry->reason));
	else if (registry && !dropped)
		registry_fail(registry, job->error);
	json_decref(job->answer);
	free(job);
}

/* False: the caller has to parse it. */
static bool parse_in_background(struct registry *registry,
				const struct http_call_response *response)
{
	struct thread_pool *readers = registry->setup->readers;
	const struct span text = response->body;

	if (!readers || response->status != 200 || text.len <= LARGE_BYTES)
		return false;
	struct parse_job *job = malloc(sizeof(*job) + text.len);
	if (!job)
		return false;
	*job = (struct parse_job){ .work = { .run = parse_job_run,
					     .mail = { .fn = on_registry_parsed } },
				   .registry = registry,
				   .len = text.len };
	memcpy(job->text, text.at, text.len);
	if (thread_pool_submit(readers, &job->work) < 0) {
		free(job);
		return false;
	}
	registry->job = job;
	return true;
}

static void on_registry_response(const struct http_call_response *response, void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	registry->fetch = NULL;
	if (registry->request.streams)
		watch_finish(registry, response);
	else if (response->r < 0)
		registry_fail(registry, response->error);
	else if (!parse_in_background(registry, response))
		registry_advance(registry, registry->type->parse(registry->state, response->status,
								 response->body, registry->reason));
}

static int registry_start_call(struct registry *registry)
{
	struct registry_request *req = &registry->request;
	const struct registry_tls_conf tls = registry->type->tls(registry->setup->conf);
	const char *headers[5] = { "Content-Type: application/json", "Accept: application/json" };
	const int64_t idle_ms = registry->type->ends_watch ? SILENCE_MS : QUIET_MS;
	size_t n_headers = 2;

	if (registry->type->header)
		headers[n_headers++] = registry->type->header;
	if (req->header.len)
		headers[n_headers] = buf_text(&req->header);
	buf_reset(&registry->url);
	registry->type->server(registry->setup->conf, registry->server, &registry->url);
	buf_add(&registry->url, buf_span(&req->path));
	if (registry->url.failed)
		return err_new(-ENOMEM);
	if (registry_tls_is_bypassed(&tls, buf_text(&registry->url))) /* in a stored revision */
		return err_new(-EPROTONOSUPPORT);
	const struct http_call_request request = {
		.url = buf_text(&registry->url),
		.headers = headers,
		.body = buf_span(&req->body),
		.method = req->body.len ? "POST" : NULL,
		.ca_file = tls.ca,
		.certificate_file = tls.certificate,
		.key_file = tls.key,
		.timeout_ms = req->streams ? idle_ms : RESPONSE_MS,
		.on_chunk = req->streams ? on_watch_data : NULL,
		.max_body_bytes = MAX_TEXT_BYTES,
	};
	return err_pass(http_call_start(registry->setup->fetcher, &request, on_registry_response,
					registry, &registry->fetch));
}

static void registry_send(struct registry *registry)
{
	struct registry_request *request = &registry->request;

	buf_reset(&request->path);
	buf_reset(&request->body);
	buf_reset(&request->header);
	buf_reset(&registry->line);
	loop_timer_stop(&registry->timer);
	registry->is_renewal = request->streams;
	request->streams = registry->watch_works = registry->watch_has_data = false;
	registry->last = REGISTRY_UNCHANGED;
	registry->type->build_request(registry->state, request);
	registry->sent_at = loop_now(registry->setup->loop);
	if (!request->streams)
		registry->listed_at = registry->sent_at;
	bool is_complete =
		!request->path.failed && !request->body.failed && !request->header.failed;
	int r = is_complete ? registry_start_call(registry) : err_new(-ENOMEM);
	if (r == -EPROTONOSUPPORT)
		registry_fail(registry, "not queried in clear, because `tls` is set; use https://");
	else if (r < 0)
		registry_fail(registry, err_text(r));
	else if (request->streams)
		loop_timer_set(&registry->timer,
			       mono_add_ms(loop_now(registry->setup->loop), STABLE_MS));
}

static void on_registry_timer(void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	if (!registry->fetch)
		registry_send(registry);
	else if (!registry->watch_works)
		watch_confirm(registry);
}

int registry_start(const struct registry_kind *kind, struct discover *discover,
		   const struct discover_setup *setup, void **ret_source)
{
	struct registry *registry = OBJ_NEW(struct registry, REGISTRY_KIND);

	if (!registry)
		return err_new(-ENOMEM);
	registry->state = calloc(1, kind->state_bytes);
	if (!registry->state) {
		OBJ_FREE(registry);
		return err_new(-ENOMEM);
	}
	registry->type = kind;
	registry->discover = discover;
	registry->setup = setup;
	registry->conf = *setup->conf;
	rng_seed_os(&registry->rng);
	loop_timer_init(&registry->timer, setup->loop, on_registry_timer, registry);
	buf_init(&registry->request.path, MAX_URL_BYTES);
	buf_init(&registry->request.body, MAX_REQUEST_BYTES);
	buf_init(&registry->request.header, MAX_REQUEST_BYTES);
	buf_init(&registry->url, MAX_URL_BYTES);
	buf_init(&registry->line, MAX_TEXT_BYTES);
	registry->entries.unready = &registry->unready;
	kind->init(registry->state, &registry->conf, &registry->entries);
	size_t n_known;
	const struct origin_conf *known = discover_servers(discover, &n_known);
	if (kind->resume && n_known)
		kind->resume(registry->state, known);
	registry_send(registry);
	*ret_source = registry;
	return 0;
}

void registry_stop(void *source)
{
	struct registry *registry = OBJ_CAST(struct registry, source, REGISTRY_KIND);

	if (registry->job)
		registry->job->registry = NULL;
	if (registry->fetch)
		http_call_cancel(registry->fetch);
	loop_timer_stop(&registry->timer);
	registry_entries_clear(&registry->entries);
	buf_fini(&registry->request.path);
	buf_fini(&registry->request.body);
	buf_fini(&registry->request.header);
	buf_fini(&registry->url);
	buf_fini(&registry->line);
	if (registry->type->fini)
		registry->type->fini(registry->state);
	free(registry->state);
	OBJ_FREE(registry);
}

void registry_adopt(void *source)
{
	struct registry *registry = OBJ_CAST(struct registry, source, REGISTRY_KIND);

	registry->conf = *registry->setup->conf;
}
