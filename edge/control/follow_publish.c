/* SPDX-License-Identifier: Apache-2.0
 *
 * follow_publish: a round sends one request for /moves to every GTM, because each has seen other
 * clients' queries. A round starts only when a GTM's RECORD_MOVES has changed or a worker has a
 * question. Local members see no GTM, so their reporter publishes the list of GTMs instead.
 */
#include "edge/control/follow_publish.h"

#include "cluster/codec/rpc_codec.h"
#include "core/base/hash.h"
#include "core/base/json_fields.h"
#include "edge/control/control_priv.h"
#include "edge/follow/follow.h"

enum {
	MAX_GTMS = 8,
	MAX_QUESTIONS = 256,
	ROUND_GAP_MS = 100,
	GAP_PER_MEMBER_MS = 10, /* so that a region sends a GTM at most 100 requests a second */
	RETRY_MS = 5000,
	UNUSED_S = 120,
	FROM_MARGIN_MS = 1000, /* for the delay of the response, and of the other GTMs */
};

struct gtm_serial {
	char name[VIEW_NAME_MAX];
	uint8_t serial[8];
};

struct gtm_call {
	struct follow_publish *publish;
	struct rpc_call *call; /* NULL: not pending */
};

struct follow_publish {
	const struct edge_control *control;
	struct daemon *daemon;
	struct loop *loop;
	struct loop_timer timer;
	struct follow_moves *moves; /* a reference; the workers have it too. NULL: none */
	struct gtm_serial gtms[MAX_GTMS];
	size_t n_gtms, cursor;
	uint64_t gtms_hash, record_sent;
	bool is_stale; /* `moves` is older than `gtms` */
	mono_t drained_since, next_round_at;
	/* The current round. */
	struct gtm_call calls[MAX_GTMS];
	size_t n_pending, n_questions;
	bool has_response;
	struct question {
		struct follow_slot *slot;
		uint8_t place;
		bool is_trusted, is_distrusted;
	} questions[MAX_QUESTIONS];
	struct follow_slot slots[FOLLOW_SLOTS];
};

/* ---- the workers' snapshot ---- */

static void follow_moves_free(struct snapshot *snapshot)
{
	free(CONTAINER_OF(snapshot, struct follow_moves, snapshot));
}

static mono_t time_at(const json_t *item, const char *key, mono_t now)
{
	return mono_add_ms(now, -MIN(MAX(number_at(item, key), 0), DNS_MOVE_MAX_AGE_MS));
}

static struct follow_move read_move(const struct follow_moves *old, const json_t *item, mono_t now)
{
	struct follow_move its = {
		follow_service_key(string_at(item, "name")),
		{ mono_add_ms(time_at(item, "from_age_ms", now), -FROM_MARGIN_MS),
		  time_at(item, "first_age_ms", now), time_at(item, "last_age_ms", now),
		  (uint32_t)MIN(MAX(number_at(item, "ttl_s"), 1), DNS_MOVE_MAX_TTL_S),
		  flag_at(item, "out") },
		now,
	};
	const struct follow_move *before = follow_find(old, its.service);

	if (before && before->move.is_out)
		its.out_since = before->out_since;
	return its;
}

static bool has_expired(const struct dns_move *move, mono_t now)
{
	return !move->is_out && mono_diff_ms(now, move->last) > DNS_MOVE_KEEP_MS;
}

/* `services` is from a GTM, or NULL. A move that it lacks runs its course, because the GTM may have
 * restarted. */
static bool send_moves(struct follow_publish *publish, const json_t *services, mono_t now)
{
	struct follow_moves *old = publish->moves;
	size_t n = 0, max = json_array_size(services) + (old ? old->n : 0);
	struct follow_moves *moves = malloc(sizeof(*moves) + max * sizeof(*moves->all));
	int r = 0;

	if (!moves)
		return false;
	*moves = (struct follow_moves){ .slots = publish->slots,
					.drained_since = publish->drained_since };
	snapshot_init(&moves->snapshot, follow_moves_free);
	JSON_EACH (item, services)
		moves->all[n++] = read_move(old, item, now);
	qsort(moves->all, moves->n = n, sizeof(*moves->all), follow_move_compare);
	for (size_t i = 0; old && i < old->n; i++) {
		moves->all[n] = old->all[i];
		moves->all[n].move.is_out &= !services;
		n += !follow_find(moves, old->all[i].service) &&
		     !has_expired(&moves->all[n].move, now);
	}
	qsort(moves->all, moves->n = n, sizeof(*moves->all), follow_move_compare);
	if (!n && moves->drained_since.ns == MONO_NEVER.ns)
		free(TAKE(moves));
	for (size_t i = 0; r == 0 && (moves || old) && i < publish->daemon->n_workers; i++)
		r = edge_worker_set_moves(publish->daemon->workers[i],
					  moves ? &moves->snapshot : NULL);
	snapshot_unref(old ? &old->snapshot : NULL);
	publish->moves = moves;
	return r == 0;
}

/* ---- a round ---- */

static void finish_round(struct follow_publish *publish, mono_t now)
{
	const struct view *view = publish->daemon->view;

	for (size_t i = 0; i < publish->n_questions; i++) {
		const struct question *question = &publish->questions[i];
		struct follow_slot *slot = question->slot;
		const struct follow_move *its = follow_find(publish->moves, slot->service);
		uint8_t place = question->is_trusted && !question->is_distrusted
					? question->place
					: DNS_PLACE_UNKNOWN;

		slot->asked_in = publish->has_response ? slot->asked_in : 0;
		if (!publish->has_response || !its || place == slot->place)
			continue;
		slot->since_ns = its->move.last.ns;
		slot->place = place;
	}
	publish->is_stale |= !publish->has_response;
	publish->next_round_at =
		mono_add_ms(now, (publish->has_response ? ROUND_GAP_MS : RETRY_MS) +
					 GAP_PER_MEMBER_MS * (int64_t)(view ? view->n_members : 0));
	loop_timer_set(&publish->timer, publish->next_round_at);
}

static void read_places(struct follow_publish *publish, struct span letters)
{
	for (size_t i = 0; i < publish->n_questions && 2 * i + 1 < letters.len; i++) {
		struct question *question = &publish->questions[i];
		uint8_t place = letters.at[2 * i], trust = letters.at[2 * i + 1];

		question->is_trusted |= trust == 'y';
		question->is_distrusted |=
			trust == 'n' || (question->place && question->place != place) ||
			(place != DNS_PLACE_HERE && place != DNS_PLACE_ELSEWHERE);
		question->place = place;
	}
}

static void on_moves_response(const struct rpc_response *response, void *arg)
{
	struct gtm_call *call = arg;
	struct follow_publish *publish = call->publish;
	const mono_t now = loop_now(publish->loop);
	char error[160];
	CLEANUP(json_drop)
	json_t *root = json_from(response->body, RPC_MAX_BODY_BYTES, error, sizeof(error));
	const json_t *services = json_object_get(root, "services");

	call->call = NULL;
	if (response->status == 200 && json_is_array(services)) {
		read_places(publish, span_at(root, "clients"));
		if (!publish->has_response)
			publish->has_response = send_moves(publish, services, now);
	}
	if (--publish->n_pending == 0)
		finish_round(publish, now);
}

static const char *service_name(const struct follow_publish *publish, uint64_t key)
{
	const struct edge_conf *edge = publish->control->config->edge;

	for (size_t i = 0; i < edge->n_services; i++) {
		if (follow_service_key(edge->services[i].name) == key)
			return edge->services[i].name;
	}
	return NULL;
}

/* Also frees the slots that are no longer used. */
static void add_questions(struct follow_publish *publish, struct buf *target, mono_t now)
{
	const int64_t now_s = now.ns / NS_PER_MS / MS_PER_S;
	char text[IP_TEXT_MAX];

	publish->n_questions = 0;
	for (size_t i = 0; publish->moves && i < FOLLOW_SLOTS; i++) {
		struct follow_slot *slot = &publish->slots[publish->cursor];

		if (publish->n_questions == MAX_QUESTIONS || target->len > RPC_TARGET_MAX - 512)
			return;
		publish->cursor = (publish->cursor + 1) % FOLLOW_SLOTS;
		if (!slot->used_s)
			continue;
		bool is_used = now_s - slot->used_s < UNUSED_S;
		if (is_used && slot->asked_in == publish->gtms_hash)
			continue;
		const char *name = is_used ? service_name(publish, slot->service) : NULL;
		const struct addr addr = follow_slot_addr(slot);

		slot->asked_in = name ? publish->gtms_hash : 0;
		if (name) {
			buf_printf(target, "&.%s=%s", name, addr_ip_text(&addr, text));
			publish->questions[publish->n_questions++] =
				(struct question){ .slot = slot };
		} else {
			slot->used_s = 0;
			slot->place = 0;
			slot->key = 0;
		}
	}
}

static void on_round_due(void *arg)
{
	struct follow_publish *publish = arg;
	struct daemon *daemon = publish->daemon;
	const struct node_conf *node = &publish->control->initial->edge->node;
	const mono_t now = loop_now(publish->loop);
	CLEANUP(buf_fini) struct buf target;

	buf_init(&target, RPC_TARGET_MAX);
	if (publish->n_pending || !publish->n_gtms || mono_before(now, publish->next_round_at) ||
	    (publish->control->n_open == 0 && !publish->moves))
		return;
	buf_printf(&target, "/moves?edge=%s&region=%s", node->name, node->region);
	add_questions(publish, &target, now);
	if (!publish->n_questions && !publish->is_stale)
		return;
	publish->is_stale = publish->has_response = false;
	for (size_t i = 0; i < publish->n_gtms; i++) {
		const struct rpc_request request = { publish->gtms[i].name, ADMIN_GET,
						     .target = buf_text(&target) };

		publish->calls[i].publish = publish;
		publish->n_pending +=
			rpc_call_start(daemon->rpc, &request, on_moves_response, &publish->calls[i],
				       &publish->calls[i].call) == 0;
	}
	if (!publish->n_pending)
		finish_round(publish, now);
}

/* ---- the GTMs ---- */

static size_t list_gtms(const struct view *view, struct gtm_serial *gtms)
{
	size_t n = 0;

	memset(gtms, 0, MAX_GTMS * sizeof(*gtms));
	for (size_t i = 0; i < view->n_members && n < MAX_GTMS; i++) {
		const struct view_member *member = &view->members[i];
		const struct span record = member->records[RECORD_MOVES];

		if (!record.len || !member_is_known_live(member))
			continue;
		if (view->is_regional && member->gossip_role == GOSSIP_REPORTER) {
			n = MIN(record.len / sizeof(*gtms), (size_t)MAX_GTMS);
			memcpy(gtms, record.at, n * sizeof(*gtms));
			for (size_t k = 0; k < n; k++)
				gtms[k].name[VIEW_NAME_MAX - 1] = '\0';
			break;
		}
		if (member->roles & ROLE_GTM && record.len == sizeof(gtms->serial)) {
			snprintf(gtms[n].name, sizeof(gtms->name), "%s", member->name);
			memcpy(gtms[n++].serial, record.at, record.len);
		}
	}
	return n;
}

static void update_gtms(struct follow_publish *publish, const struct view *view)
{
	const struct view_member *self = view_member_by_id(view, &view->self);

	publish->n_gtms = list_gtms(view, publish->gtms);
	const struct span list = span_of(publish->gtms, publish->n_gtms * sizeof(*publish->gtms));
	uint64_t hash = hash_fixed(list, 0);

	gossip_if_changed(publish->daemon->cluster, RECORD_MOVES,
			  self && self->gossip_role == GOSSIP_REPORTER ? list : SPAN_NONE,
			  &publish->record_sent);
	if (hash == publish->gtms_hash)
		return;
	publish->gtms_hash = hash;
	publish->is_stale = true;
}

void follow_publish_tick(struct follow_publish *publish)
{
	bool is_drained = publish->control->drain_causes & (DRAIN_BY_OPERATOR | DRAIN_FOR_DRILL);
	const mono_t now = loop_now(publish->loop);
	bool has_changed = is_drained != (publish->drained_since.ns != MONO_NEVER.ns);

	if (has_changed)
		publish->drained_since = is_drained ? now : MONO_NEVER;
	for (size_t i = 0; publish->moves && i < publish->moves->n; i++)
		has_changed |= has_expired(&publish->moves->all[i].move, now);
	if (has_changed && !send_moves(publish, NULL, now))
		publish->is_stale = true;
	if (publish->daemon->cluster && publish->daemon->view) {
		update_gtms(publish, publish->daemon->view);
		on_round_due(publish);
	}
}

struct follow_publish *follow_publish_new(struct edge_control *control)
{
	struct follow_publish *publish = calloc(1, sizeof(*publish));

	if (!publish)
		return NULL;
	publish->control = control;
	publish->daemon = &control->daemon;
	publish->loop = control->loop;
	publish->drained_since = MONO_NEVER;
	loop_timer_init(&publish->timer, publish->loop, on_round_due, publish);
	return publish;
}

void follow_publish_stop(struct follow_publish *publish)
{
	if (!publish)
		return;
	loop_timer_stop(&publish->timer);
	for (size_t i = 0; i < MAX_GTMS; i++)
		rpc_call_cancel(TAKE(publish->calls[i].call));
	publish->next_round_at = MONO_NEVER;
}

void follow_publish_free(struct follow_publish *publish)
{
	if (publish && publish->moves)
		snapshot_unref(&publish->moves->snapshot);
	free(publish);
}
