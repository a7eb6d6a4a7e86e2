/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: sends one request at a time to etcd or Kubernetes. After a failure it tries the next
 * server, with exponential backoff.
 */
#include "edge/discover/registry.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/event/thread_pool.h"

#define REGISTRY_KIND OBJ_KIND('r', 'g', 's', 't')

enum {
	MAX_TEXT_BYTES = 8 << 20, /* of a response, and of a watch line */
	LARGE_BYTES = 64 * 1024,  /* a larger response is parsed in the background */
	MAX_ASK_BYTES = 16 * 1024,
	MAX_URL_BYTES = 4096,
	ANSWER_MS = 10000,
	SILENCE_MS = 15 * 60 * 1000, /* of a watch; TCP keep-alive notices sooner */
	WAIT_MS = 200,               /* after a failure; doubled with each */
	MAX_DOUBLED = 6,
	STABLE_MS = 2000, /* a watch that stays open this long works */
};

struct registry {
	uint32_t kind;
	const struct registry_kind *type;
	struct discover *discover;
	const struct discover_setup *setup;
	void *state; /* owned; private to `type` */
	struct registry_book book, unready;
	struct registry_ask ask;
	struct http_fetch *fetch; /* NULL: none is in flight */
	struct parse_job *job;    /* NULL: none is in flight */
	struct buf line;          /* the unparsed part of a watch response */
	size_t server;            /* number of the server in use */
	struct buf url;
	enum registry_outcome last; /* of the last watch line */
	char reason[REGISTRY_TEXT];
	unsigned n_failures; /* since a watch last worked */
	bool watch_works;    /* the current one has brought a change, or has lasted STABLE_MS */
	bool watch_failed;   /* the last one never worked: a successful list keeps the error */
	struct rng rng;
	struct loop_timer timer; /* during a watch: STABLE_MS; otherwise the next request */
};

static void tell(struct registry *registry)
{
	CLEANUP(free_drop) struct origin_conf *servers = NULL;
	CLEANUP(free_drop) struct origin_conf *unready = NULL;
	char error[REGISTRY_TEXT] = "";

	if ((registry->type->fill && registry->type->fill(registry->state, error) < 0) ||
	    registry_book_read(&registry->book, &servers) < 0 ||
	    registry_book_read(&registry->unready, &unready) < 0)
		return; /* retried on the next change */
	const struct discover_answer answer = {
		.servers = servers,
		.n = registry->book.n_servers,
		.unready = registry->type->tells_unready ? unready : NULL,
		.n_unready = registry->unready.n_servers,
		.error = registry->watch_failed ? discover_report(registry->discover).trouble
						: error,
	};
	discover_tell_answer(registry->discover, &answer);
}

static void watch_confirm(struct registry *registry)
{
	registry->watch_works = true;
	registry->watch_failed = false;
	registry->n_failures = 0;
	tell(registry);
}

/* Lists again after a delay. Half of it is random, so that many edges do not return together. */
static void ask_later(struct registry *registry)
{
	registry->n_failures++;
	registry->type->relist(registry->state);
	uint64_t wait_ms = (uint64_t)WAIT_MS << MIN(registry->n_failures, (unsigned)MAX_DOUBLED);
	wait_ms = wait_ms / 2 + rng_below(&registry->rng, wait_ms / 2 + 1);
	loop_timer_set(&registry->timer,
		       mono_add_ms(loop_now(registry->setup->loop), (int64_t)wait_ms));
}

/* The URL's query is left out: it changes with each attempt, and each new text is logged. */
static void fail(struct registry *registry, const char *reason)
{
	struct span url = buf_span(&registry->url);

	discover_fail(registry->discover, "%.*s: %s%s",
		      SPAN_FMT(span_first(url, span_find(url, '?'))),
		      registry->ask.streams ? "watch: " : "", reason);
	registry->watch_failed = registry->ask.streams && !registry->watch_works;
	registry->server++;
	ask_later(registry);
}

static void ask(struct registry *registry);

static void go_on(struct registry *registry, enum registry_outcome outcome)
{
	switch (outcome) {
	case REGISTRY_CHANGED:
		tell(registry);
		ask(registry);
		return;
	case REGISTRY_HEARD:
		ask(registry);
		return;
	case REGISTRY_LOST:
		ask_later(registry);
		return;
	case REGISTRY_WRONG:
		fail(registry, registry->reason);
		return;
	}
	UNREACHABLE();
}

/* ---- watches ---- */

static enum registry_outcome line_hear(struct registry *registry, struct span line)
{
	line = span_trim(line);
	if (!line.len)
		return REGISTRY_HEARD;
	return registry->type->hear(registry->state, 200, line, registry->reason);
}

/* Parses all complete lines. False: the watch must end. */
static bool lines_hear(struct registry *registry)
{
	struct span rest = buf_span(&registry->line);
	bool changed = false;

	registry->last = REGISTRY_HEARD;
	for (size_t end; (end = span_find(rest, '\n')) < rest.len;
	     rest = span_from(rest, end + 1)) {
		registry->last = line_hear(registry, span_first(rest, end));
		changed |= registry->last == REGISTRY_CHANGED;
		if (registry->last == REGISTRY_LOST || registry->last == REGISTRY_WRONG)
			break;
	}
	buf_drop_front(&registry->line, registry->line.len - rest.len);
	if (changed)
		watch_confirm(registry);
	return registry->last == REGISTRY_HEARD || registry->last == REGISTRY_CHANGED;
}

static bool on_piece(long status, struct span piece, void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	buf_add(&registry->line, piece);
	if (registry->line.failed) {
		snprintf(registry->reason, sizeof(registry->reason), "a line of more than %d bytes",
			 MAX_TEXT_BYTES);
		registry->last = REGISTRY_WRONG;
		return false;
	}
	return status != 200 || lines_hear(registry);
}

/* Servers end a watch now and then, which is no failure. */
static enum registry_outcome stream_end(struct registry *registry, long status)
{
	if (registry->last == REGISTRY_LOST || registry->last == REGISTRY_WRONG)
		return registry->last;
	if (status == 200)
		return REGISTRY_LOST;
	return registry->type->hear(registry->state, status, buf_span(&registry->line),
				    registry->reason);
}

/* ---- requests ---- */

struct parse_job {
	struct errand errand;
	struct registry *registry; /* loop thread only; NULL: it has stopped */
	json_t *answer;            /* owned; NULL: see `error` */
	char error[REGISTRY_TEXT];
	size_t len;
	uint8_t text[];
};

static void parse_job_run(struct errand *errand)
{
	struct parse_job *job = CONTAINER_OF(errand, struct parse_job, errand);

	job->answer = json_from(span_of(job->text, job->len), MAX_TEXT_BYTES, job->error,
				sizeof(job->error));
}

static void on_parsed(struct mail *mail, bool dropped)
{
	struct parse_job *job = CONTAINER_OF(mail, struct parse_job, errand.mail);
	struct registry *registry = job->registry;

	if (registry)
		registry->job = NULL;
	if (registry && !dropped && job->answer)
		go_on(registry,
		      registry->type->hear_json(registry->state, job->answer, registry->reason));
	else if (registry && !dropped)
		fail(registry, job->error);
	json_decref(job->answer);
	free(job);
}

/* False: the caller has to parse it. */
static bool parse_in_background(struct registry *registry, const struct fetch_response *response)
{
	struct errands *readers = registry->setup->readers;
	const struct span text = response->body;

	if (!readers || response->status != 200 || text.len <= LARGE_BYTES)
		return false;
	struct parse_job *job = malloc(sizeof(*job) + text.len);
	if (!job)
		return false;
	*job = (struct parse_job){ .errand = { .run = parse_job_run, .mail = { .fn = on_parsed } },
				   .registry = registry,
				   .len = text.len };
	memcpy(job->text, text.at, text.len);
	if (errands_send(readers, &job->errand) < 0) {
		free(job);
		return false;
	}
	registry->job = job;
	return true;
}

static void on_answer(const struct fetch_response *response, void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	registry->fetch = NULL;
	if (registry->ask.streams && (response->r == 0 || registry->last == REGISTRY_WRONG))
		go_on(registry, stream_end(registry, response->status));
	else if (response->r < 0)
		fail(registry, response->error);
	else if (!parse_in_background(registry, response))
		go_on(registry, registry->type->hear(registry->state, response->status,
						     response->body, registry->reason));
}

static int ask_start(struct registry *registry)
{
	struct registry_ask *ask = &registry->ask;
	const struct registry_tls_conf tls = registry->type->tls(registry->setup->conf);
	const char *headers[5] = { "Content-Type: application/json", "Accept: application/json" };
	size_t n_headers = 2;

	if (registry->type->header)
		headers[n_headers++] = registry->type->header;
	if (ask->header.len)
		headers[n_headers] = buf_text(&ask->header);
	buf_empty(&registry->url);
	registry->type->server(registry->setup->conf, registry->server, &registry->url);
	buf_add(&registry->url, buf_span(&ask->path));
	if (registry->url.failed)
		return err_new(-ENOMEM);
	const struct fetch_request request = {
		.url = buf_text(&registry->url),
		.headers = headers,
		.body = buf_span(&ask->body),
		.method = ask->body.len ? "POST" : NULL,
		.ca_file = tls.ca,
		.certificate_file = tls.certificate,
		.key_file = tls.key,
		.timeout_ms = ask->streams ? SILENCE_MS : ANSWER_MS,
		.on_piece = ask->streams ? on_piece : NULL,
		.max_body_bytes = MAX_TEXT_BYTES,
	};
	return err_pass(fetch_start(registry->setup->fetcher, &request, on_answer, registry,
				    &registry->fetch));
}

static void ask(struct registry *registry)
{
	struct registry_ask *ask = &registry->ask;

	buf_empty(&ask->path);
	buf_empty(&ask->body);
	buf_empty(&ask->header);
	buf_empty(&registry->line);
	ask->streams = false;
	registry->watch_works = false;
	registry->last = REGISTRY_HEARD;
	registry->type->ask(registry->state, ask);
	bool whole = !ask->path.failed && !ask->body.failed && !ask->header.failed;
	int r = whole ? ask_start(registry) : err_new(-ENOMEM);
	if (r < 0)
		fail(registry, err_text(r));
	else if (ask->streams)
		loop_timer_set(&registry->timer,
			       mono_add_ms(loop_now(registry->setup->loop), STABLE_MS));
}

static void on_timer(void *arg)
{
	struct registry *registry = OBJ_CAST(struct registry, arg, REGISTRY_KIND);

	if (!registry->fetch)
		ask(registry);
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
	rng_seed_os(&registry->rng);
	loop_timer_init(&registry->timer, setup->loop, on_timer, registry);
	buf_init(&registry->ask.path, MAX_URL_BYTES);
	buf_init(&registry->ask.body, MAX_ASK_BYTES);
	buf_init(&registry->ask.header, MAX_ASK_BYTES);
	buf_init(&registry->url, MAX_URL_BYTES);
	buf_init(&registry->line, MAX_TEXT_BYTES);
	registry->book.unready = &registry->unready;
	kind->init(registry->state, setup->conf, &registry->book);
	size_t n_known;
	const struct origin_conf *known = discover_servers(discover, &n_known);
	if (kind->resume && n_known)
		kind->resume(registry->state, known);
	ask(registry);
	*ret_source = registry;
	return 0;
}

void registry_stop(void *source)
{
	struct registry *registry = OBJ_CAST(struct registry, source, REGISTRY_KIND);

	if (registry->job)
		registry->job->registry = NULL;
	if (registry->fetch)
		fetch_cancel(registry->fetch);
	loop_timer_stop(&registry->timer);
	registry_book_clear(&registry->book);
	buf_fini(&registry->ask.path);
	buf_fini(&registry->ask.body);
	buf_fini(&registry->ask.header);
	buf_fini(&registry->url);
	buf_fini(&registry->line);
	if (registry->type->fini)
		registry->type->fini(registry->state);
	free(registry->state);
	OBJ_FREE(registry);
}
