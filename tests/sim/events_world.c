/* SPDX-License-Identifier: Apache-2.0
 *
 * events_world: what a process, a disk, a cache and a network would do around the core. A purge
 * takes a while to be done; a process that is killed meanwhile has saved no position.
 */
#include "events_sim.h"

#include <stdarg.h>

#include "cluster/groups/groups.h"
#include "core/base/hash.h"
#include "core/base/must.h"
#include "core/base/obj.h"

enum { REGIONS = 3, MEMBERS_SEEN_MS = 3000, DO_US = 3000, WRITE_US = 2000 };

enum coming_kind { COMING_TIMER, COMING_MESSAGE, COMING_MEMBERS, COMING_DO, COMING_WRITTEN };
struct coming {
	mono_t at;
	uint64_t number;
	enum coming_kind kind;
	size_t host;
	uint32_t life;
	size_t from;
	struct events_message message;
	struct events_row rows[EVENTS_MAX_ROWS];
	uint64_t ages_ms[EVENTS_MAX_ROWS];
	size_t carried[EVENTS_MAX_BATCH]; /* indices of issued */
	struct view_ack_report report;
	struct events_task todo;
	size_t what; /* index of issued: of the todo, of what was written */
};

void violate(struct world *world, enum invariant invariant, const char *fmt, ...)
{
	va_list args;

	if (world->violated != KEPT)
		return;
	world->violated = invariant;
	va_start(args, fmt);
	(void)vsnprintf(world->why, sizeof(world->why), fmt, args);
	va_end(args);
}

static size_t host_of(const struct world *world, const struct member_id *id)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		if (memcmp(world->hosts[i].id.bytes, id->bytes, MEMBER_ID_BYTES) == 0)
			return i;
	}
	UNREACHABLE();
}

static size_t issued_of(const struct world *world, const struct signed_event *event)
{
	uint64_t index;

	MUST(event->bytes.len == sizeof(index));
	memcpy(&index, event->bytes.at, sizeof(index));
	MUST(index < world->n_issued);
	return index;
}

/* ---- what is to come ---------------------------------------------------------------------------
 */

static bool sooner(const struct coming *a, const struct coming *b)
{
	return a->at.ns != b->at.ns ? a->at.ns < b->at.ns : a->number < b->number;
}

static void swap(struct coming **a, struct coming **b)
{
	struct coming *moved = *a;

	*a = *b;
	*b = moved;
}

static struct coming *come(struct world *world, enum coming_kind kind, size_t host, int64_t in_us)
{
	struct coming *coming = calloc(1, sizeof(*coming));

	MUST(coming);
	if (world->n_heap == world->cap_heap) {
		world->cap_heap = MAX(2 * world->cap_heap, (size_t)256);
		world->heap = reallocarray(world->heap, world->cap_heap, sizeof(struct coming *));
		MUST(world->heap);
	}
	*coming = (struct coming){ .at = mono_add_us(world->now, in_us),
				   .number = world->n_made++,
				   .kind = kind,
				   .host = host,
				   .life = world->hosts[host].life };
	size_t at = world->n_heap++;
	world->heap[at] = coming;
	for (; at > 0 && sooner(world->heap[at], world->heap[(at - 1) / 2]); at = (at - 1) / 2)
		swap(&world->heap[at], &world->heap[(at - 1) / 2]);
	return coming;
}

static struct coming *next(struct world *world, mono_t until)
{
	if (world->n_heap == 0 || mono_before(until, world->heap[0]->at))
		return NULL;
	struct coming *first = world->heap[0];
	world->heap[0] = world->heap[--world->n_heap];
	for (size_t at = 0, least = 0;; at = least) {
		for (size_t child = 2 * at + 1; child <= 2 * at + 2; child++) {
			if (child < world->n_heap && sooner(world->heap[child], world->heap[least]))
				least = child;
		}
		if (least == at)
			return first;
		swap(&world->heap[at], &world->heap[least]);
	}
}

/* ---- the network -------------------------------------------------------------------------------
 */

static int64_t delay_us(struct world *world, size_t from, size_t to)
{
	int64_t base = world->hosts[from].region == world->hosts[to].region ? 500 : 60000;

	return base + (int64_t)rng_below(&world->rng, 1 + (uint64_t)base / 2);
}

static void deliver(struct world *world, size_t from, const struct events_send *send, int64_t us)
{
	struct coming *coming = come(world, COMING_MESSAGE, host_of(world, &send->to), us);

	coming->life = 0; /* whoever lives then */
	coming->from = from;
	coming->message = send->message;
	if (send->message.report)
		coming->report = *send->message.report;
	MUST(send->message.n_rows <= EVENTS_MAX_ROWS);
	if (send->message.ages_ms)
		memcpy(coming->ages_ms, send->message.ages_ms,
		       send->message.n_rows * sizeof(uint64_t));
	if (send->message.n_rows)
		memcpy(coming->rows, send->message.rows,
		       send->message.n_rows * sizeof(struct events_row));
	for (size_t i = 0; i < send->message.n_events; i++)
		coming->carried[i] = issued_of(world, &send->message.events[i]);
}

static void transmit(struct world *world, size_t from, const struct events_send *send)
{
	size_t to = host_of(world, &send->to);
	int64_t us = delay_us(world, from, to);

	MUST(events_message_ok(&send->message));
	world->n_messages++;
	if (world->cut && world->hosts[from].side != world->hosts[to].side)
		return;
	if (world->breakage == BREAK_REPAIR && send->message.kind == EVENTS_FETCH)
		return;
	if (world->breakage == BREAK_TALLY && send->message.kind == EVENTS_ACKS)
		return;
	if (send->by_tcp) {
		while (rng_unit(&world->rng) < world->loss && us < 3000000)
			us += 300000;
		deliver(world, from, send, 3 * us);
		return;
	}
	for (unsigned copy = 0; copy < 1 + (rng_unit(&world->rng) < 0.05); copy++) {
		if (rng_unit(&world->rng) >= world->loss)
			deliver(world, from, send,
				us + (int64_t)rng_below(&world->rng, 5000) * 8 * copy);
	}
}

/* ---- a process around the core -----------------------------------------------------------------
 */

uint64_t world_confirmed(const struct world *world, size_t owner, size_t host)
{
	const struct events *events = world->hosts[owner].events;
	const struct view_ack_report *beyond = events_remote_acks(events);
	uint64_t number = events_confirmed(events, &world->hosts[host].id);
	bool is_reported = world->hosts[host].region != world->hosts[owner].region &&
			   beyond->n_laggards == beyond->n_lagging;

	for (size_t i = 0; i < beyond->n_laggards; i++)
		is_reported &= (size_t)beyond->laggards[i].name[0] != host;
	return is_reported ? MAX(number, beyond->number) : number;
}

/* From now on that page must not be served there as it was. */
static void note_confirmed(struct world *world, size_t owner)
{
	for (size_t i = 0; i < world->n_issued; i++) {
		const struct issued *issued = &world->issued[i];

		/* Of what no disk has nobody was told that it was accepted. */
		if (issued->owner != owner || !issued->written || issued->lost)
			continue;
		for (size_t h = 0; h < world->n_hosts; h++) {
			struct host *host = &world->hosts[h];
			uint32_t *floor = &host->floor[issued->page];

			if (world_confirmed(world, owner, h) >= issued->event.number)
				*floor = MAX(*floor, issued->version);
		}
	}
}

static void step(struct world *world, size_t i, const struct events_event *event)
{
	struct host *host = &world->hosts[i];
	struct events_actions actions;

	events_step(host->events, world->now, event, &actions);
	world->n_steps++;
	if (actions.issued) {
		struct issued *issued = &world->issued[issued_of(world, actions.issued)];

		issued->event = *actions.issued;
		issued->event.bytes = span_of(issued->bytes, sizeof(issued->bytes));
		come(world, COMING_WRITTEN, i, WRITE_US)->what = (size_t)(issued - world->issued);
	}
	for (size_t s = 0; s < actions.n_sends; s++)
		transmit(world, i, &actions.sends[s]);
	for (size_t t = 0; t < actions.n_tasks; t++) {
		/* In their order: the doer has one thread. */
		struct coming *coming = come(world, COMING_DO, i, DO_US);

		coming->todo = actions.tasks[t];
		if (world->breakage == BREAK_ORDER)
			coming->todo.revalidate = EVENTS_NO_GAP;
		if (coming->todo.event)
			coming->what = issued_of(world, coming->todo.event);
	}
	if (actions.confirmed)
		note_confirmed(world, i);
	MUST(mono_before(world->now, actions.next_at));
	if (host->timer_at.ns != actions.next_at.ns) {
		host->timer_at = actions.next_at;
		come(world, COMING_TIMER, i, mono_diff_us(actions.next_at, world->now) + 1);
	}
}

static void doubt_all(struct world *world, struct host *host)
{
	world->n_doubts++;
	for (size_t page = 0; page < N_PAGES; page++)
		host->pages[page].doubted = true;
}

/* As an edge does it: what is known is not done again, and what does not follow is refused. */
static void do_one(struct world *world, const struct coming *coming)
{
	struct host *host = &world->hosts[coming->host];
	struct events_event told = { .kind = EVENTS_DONE };
	const struct issued *issued = &world->issued[coming->what];
	uint64_t *saved = &host->saved[issued->owner];
	uint64_t number = issued->event.number;

	if (coming->todo.revalidate && world->breakage != BREAK_CONTINUITY)
		doubt_all(world, host);
	if (coming->todo.event) {
		told.issuer = issued->event.issuer;
		told.number = number;
		if (rng_below(&world->rng, 50) == 0) {
			told.kind = EVENTS_FAILED;
		} else if (number > *saved) {
			if (coming->todo.after != *saved)
				told.kind = EVENTS_FAILED; /* one before it has failed */
			else if (issued->event.previous != *saved && !coming->todo.revalidate)
				violate(world, OUT_OF_ORDER, "host %zu: %llu behind %llu",
					coming->host, (unsigned long long)number,
					(unsigned long long)*saved);
			if (told.kind == EVENTS_DONE) {
				if (world->breakage != BREAK_POSITION || rng_below(&world->rng, 4))
					host->pages[issued->page].stored = false;
				*saved = number;
			}
		}
	}
	step(world, coming->host, &told);
}

static void hear(struct world *world, struct coming *coming)
{
	struct signed_event carried[EVENTS_MAX_BATCH];
	struct events_event event = { .kind = EVENTS_RECEIVED,
				      .from = world->hosts[coming->from].id,
				      .message = &coming->message };

	coming->message.rows = coming->rows;
	coming->message.ages_ms = coming->ages_ms;
	coming->message.report = &coming->report;
	coming->message.events = carried;
	for (size_t i = 0; i < coming->message.n_events; i++)
		carried[i] = world->issued[coming->carried[i]].event;
	step(world, coming->host, &event);
}

static bool lives_for(const struct world *world, size_t observer, size_t i)
{
	const struct host *host = &world->hosts[i];

	return host_up(host) && !(world->cut && host->side != world->hosts[observer].side);
}

/* As cluster/groups would have it, with a host's number as its rank. */
static struct events_member seen_by(const struct world *world, size_t observer, size_t i)
{
	const struct host *host = &world->hosts[i];
	struct events_member member = { .id = host->id,
					.is_live = lives_for(world, observer, i),
					.is_remote =
						host->region != world->hosts[observer].region };
	size_t n_ahead = 0;

	if (world->n_hosts <= (size_t)REGIONS * GROUPS_GATEWAYS)
		return member;
	for (size_t k = host->region; k < i; k += REGIONS) {
		if (lives_for(world, observer, k) && n_ahead++ == 0)
			member.reporter = world->hosts[k].id;
	}
	member.role = n_ahead < GROUPS_REPORTERS  ? GOSSIP_REPORTER
		      : n_ahead < GROUPS_GATEWAYS ? GOSSIP_GATEWAY
						  : GOSSIP_LOCAL;
	member.is_indirect = member.is_remote && member.role == GOSSIP_LOCAL;
	return member;
}

/* Those who are away look dead to a host after a while, and alive again. */
static void see_members(struct world *world, size_t i)
{
	struct events_member members[MAX_HOSTS];
	struct events_event event = { .kind = EVENTS_MEMBERS,
				      .members = members,
				      .role = seen_by(world, i, i).role };

	for (size_t m = 0; m < world->n_hosts; m++) {
		members[event.n_members] = seen_by(world, i, m);
		event.n_members += m != i && (event.role != GOSSIP_LOCAL ||
					      !members[event.n_members].is_remote);
	}
	step(world, i, &event);
}

static void members_changed(struct world *world)
{
	for (size_t i = 0; i < world->n_hosts; i++)
		come(world, COMING_MEMBERS, i,
		     (int64_t)rng_below(&world->rng, MEMBERS_SEEN_MS) * 1000 + 1)
			->life = 0;
}

static void on_written(struct world *world, const struct coming *coming)
{
	struct host *host = &world->hosts[coming->host];
	const struct events_event event = { .kind = EVENTS_WRITTEN,
					    .number = world->issued[coming->what].event.number };

	host->journal[host->n_journal++] = coming->what;
	world->issued[coming->what].written = true;
	step(world, coming->host, &event);
}

/* A stopped process finds at its return what the kernel has held for it. */
static void arrive(struct world *world, struct coming *coming)
{
	const struct host *host = &world->hosts[coming->host];
	const struct events_event tick = { .kind = EVENTS_TICK };

	if (!host->events || (coming->life && coming->life != host->life))
		return;
	if (host->stopped) {
		if (coming->kind == COMING_MESSAGE && rng_below(&world->rng, 2))
			return;
		struct coming *later = come(world, coming->kind, coming->host, 100000);
		uint64_t number = later->number;
		mono_t at = later->at;

		*later = *coming;
		later->number = number;
		later->at = at;
		return;
	}
	switch (coming->kind) {
	case COMING_TIMER:
		if (!mono_before(coming->at, host->timer_at))
			step(world, coming->host, &tick);
		return;
	case COMING_MESSAGE:
		hear(world, coming);
		return;
	case COMING_MEMBERS:
		see_members(world, coming->host);
		return;
	case COMING_DO:
		do_one(world, coming);
		return;
	case COMING_WRITTEN:
		on_written(world, coming);
		return;
	}
	UNREACHABLE();
}

void world_run(struct world *world, int64_t ms)
{
	mono_t until = mono_add_ms(world->now, ms);
	struct coming *coming;

	while (world->violated == KEPT && (coming = next(world, until))) {
		world->now = coming->at;
		arrive(world, coming);
		free(coming);
	}
	world->now = until;
}

/* ---- signatures: a keyed hash, whose keys only the harness knows -------------------------------
 */

static int env_sign(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES])
{
	const struct host *host = arg;
	uint64_t hash = hash_fixed(bytes, host->secret);

	memset(ret_signature, 0, EVENT_SIGNATURE_BYTES);
	memcpy(ret_signature, &hash, sizeof(hash));
	return 0;
}

static uint64_t secret_of(const struct member_id *id)
{
	return hash_fixed(span_of(id->bytes, MEMBER_ID_BYTES), 0x5ec7e7);
}

static bool env_verify(void *arg, const struct signed_event *event, struct span bytes)
{
	uint64_t hash = hash_fixed(bytes, secret_of(&event->issuer));

	(void)arg;
	return memcmp(event->signature, &hash, sizeof(hash)) == 0;
}

static void env_name(void *arg, const struct member_id *id, struct view_laggard *laggard)
{
	(void)arg;
	laggard->name[0] = (char)id->bytes[0]; /* its number */
}

/* ---- lives -------------------------------------------------------------------------------------
 */

void world_init(struct world *world, uint64_t seed, size_t n_hosts, enum breakage breakage)
{
	memset(world, 0, sizeof(*world));
	world->seed = seed;
	world->breakage = breakage;
	world->n_hosts = n_hosts;
	world->now = (mono_t){ INT64_C(1000000000000) };
	world->conf = events_conf_default;
	world->conf.window_ms = 40000;
	world->conf.max_events = 24;
	MUST(n_hosts >= 2 && n_hosts <= MAX_HOSTS);
	rng_seed(&world->rng, seed);
	for (size_t i = 0; i < n_hosts; i++) {
		struct host *host = &world->hosts[i];

		host->id.bytes[0] = (uint8_t)i; /* in order */
		memcpy(host->id.bytes + 1, &seed, 4);
		host->secret = secret_of(&host->id);
		host->region = i % REGIONS;
		host->has_disk = rng_below(&world->rng, 3) > 0;
		world_start(world, i);
	}
}

void world_start(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];
	struct events_env *env = calloc(1, sizeof(*env));
	const struct events_self self = { .id = host->id,
					  .min_number = (uint64_t)world->now.ns / 1000 };

	MUST(env && !host->events);
	*env = (struct events_env){
		.arg = host, .sign = env_sign, .verify = env_verify, .name = env_name
	};
	MUST(events_new(&world->conf, env, &self, rng_u64(&world->rng), &host->events) == 0);
	for (size_t owner = 0; owner < world->n_hosts; owner++) {
		if (host->saved[owner])
			MUST(events_restore(host->events, &world->hosts[owner].id,
					    host->saved[owner]) == 0);
	}
	size_t first = host->n_journal - MIN(host->n_journal, world->conf.max_events);
	for (size_t n = first; n < host->n_journal; n++)
		MUST(events_restore_local(host->events, &world->issued[host->journal[n]].event) ==
		     0);
	host->env = env;
	host->life++;
	host->timer_at = MONO_ZERO;
	see_members(world, i);
	members_changed(world);
}

void world_kill(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];

	events_free(TAKE(host->events));
	free(TAKE(host->env));
	host->stopped = false;
	if (!host->has_disk) {
		memset(host->pages, 0, sizeof(host->pages));
		memset(host->saved, 0, sizeof(host->saved));
	}
	members_changed(world);
}

void world_lose_disk(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];

	MUST(!host->events);
	for (size_t n = 0; n < world->n_issued; n++)
		world->issued[n].lost |= world->issued[n].owner == i;
	host->n_journal = 0;
	memset(host->pages, 0, sizeof(host->pages));
	memset(host->saved, 0, sizeof(host->saved));
}

void world_stop(struct world *world, size_t i)
{
	world->hosts[i].stopped = true;
	members_changed(world);
}

void world_continue(struct world *world, size_t i)
{
	world->hosts[i].stopped = false;
	members_changed(world);
}

void world_split(struct world *world)
{
	world->cut = true;
	for (size_t i = 0; i < world->n_hosts; i++)
		world->hosts[i].side = (int)rng_below(&world->rng, 2);
	members_changed(world);
}

void world_heal(struct world *world)
{
	world->cut = false;
	members_changed(world);
}

void world_purge(struct world *world, size_t i, size_t page)
{
	uint64_t index = world->n_issued;
	struct issued *issued = &world->issued[index];

	if (index == MAX_ISSUED)
		return;
	*issued = (struct issued){ .owner = i, .page = page, .version = ++world->versions[page] };
	issued->event.number = UINT64_MAX; /* not known yet */
	memcpy(issued->bytes, &index, sizeof(index));
	world->n_issued++;
	const struct events_event event = { .kind = EVENTS_ISSUE,
					    .event_kind = 1,
					    .bytes =
						    span_of(issued->bytes, sizeof(issued->bytes)) };
	step(world, i, &event);
}

/* A miss and a page that is doubted cost a word with the origin. */
void world_ask(struct world *world, size_t i, size_t page)
{
	struct host *host = &world->hosts[i];
	struct page *at = &host->pages[page];

	if (!at->stored || at->doubted)
		*at = (struct page){ .stored = true, .version = world->versions[page] };
	world->n_served++;
	if (at->version < host->floor[page])
		violate(world, STALE_CONFIRMED, "host %zu serves page %zu as of %u, purged at %u",
			i, page, at->version, host->floor[page]);
}

void world_fini(struct world *world)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		events_free(world->hosts[i].events);
		free(world->hosts[i].env);
	}
	for (size_t i = 0; i < world->n_heap; i++)
		free(world->heap[i]);
	free(world->heap);
}
