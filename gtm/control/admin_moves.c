/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_moves: /moves, at which an edge learns which of its clients DNS has moved. RECORD_MOVES
 * tells the edges when to ask.
 */
#include "cluster/codec/rpc_codec.h"
#include "gtm/control/control_priv.h"
#include "gtm/steer/table_rows.h"

void gtm_moves_update(struct gtm_control *control, const struct steer_table *table)
{
	if (moves_update(control->moves, control->data ? control->data->steer : NULL, table,
			 loop_now(control->loop)) != 0)
		control->moves_serial = (uint64_t)wall_read_us();
}

static json_int_t age_ms(mono_t now, mono_t at)
{
	return MIN(mono_diff_ms(now, at), DNS_MOVE_MAX_AGE_MS);
}

static bool is_same_move(const struct dns_move *a, const struct dns_move *b)
{
	return a->from.ns == b->from.ns && a->first.ns == b->first.ns && a->last.ns == b->last.ns &&
	       a->ttl_s == b->ttl_s && a->is_out == b->is_out;
}

/* Consecutive services with the same move share an entry. */
static json_t *moves_json(const struct gtm_control *control, const struct moves_edge *edge,
			  const uint64_t *keys)
{
	const struct steer_table *table = control->data->steer;
	const mono_t now = loop_now(control->loop);
	json_t *list = json_array(), *services = NULL;
	struct dns_move move, listed = { .ttl_s = 0 };

	for (size_t i = 0; i < table->conf->n_services; i++) {
		if (!moves_get(control->moves, table, i, edge, now, &move))
			continue;
		if (!is_same_move(&move, &listed)) {
			json_t *entry = json_pack("{s:[], s:i, s:b, s:I, s:I, s:I}", "services",
						  "ttl_s", (int)move.ttl_s, "out", move.is_out,
						  "from_age_ms", age_ms(now, move.from),
						  "first_age_ms", age_ms(now, move.first),
						  "last_age_ms", age_ms(now, move.last));

			services = json_array_append_new(list, entry) == 0
					   ? json_object_get(entry, "services")
					   : NULL;
			listed = move;
		}
		json_array_append_new(services, json_integer((json_int_t)keys[i]));
	}
	return list;
}

/* Each "SERVICE_KEY-ADDRESS," gets two letters: an enum dns_place, and whether the address
 * predicts the client's answer (y), does not (n), has not been seen by this GTM (?), or does not
 * matter, because all clients get that answer (a). */
static void add_places(const struct gtm_control *control, const struct moves_edge *edge,
		       const uint64_t *keys, struct span questions, struct buf *letters)
{
	const struct steer_table *table = control->data->steer;
	struct span ip, key_text;

	while (span_cut(&questions, ',', &ip)) {
		size_t service = 0;
		struct addr client;
		bool is_universal;
		uint64_t key;

		if (!span_cut(&ip, '-', &key_text) || !span_to_u64(key_text, UINT64_MAX, &key))
			continue;
		while (service < table->conf->n_services && keys[service] != key)
			service++;
		if (service == table->conf->n_services || !addr_parse_ip(ip, &client)) {
			buf_add_str(letters, "??");
			continue;
		}
		if (planner_decision(control->planner)->conf == table->conf)
			planner_expect_keep_alive(control->planner, service,
						  loop_now(control->loop));
		buf_add_byte(letters, (uint8_t)moves_place(control->moves, table, service, edge,
							   &client, &is_universal));
		enum asker asker = askers_get(&control->askers, askers_hash(addr_ip(&client)));
		buf_add_byte(letters, is_universal ? 'a' : (uint8_t) "?yn"[asker]);
	}
}

void on_gtm_moves_route(struct admin_request *request, void *arg)
{
	const struct gtm_control *control = OBJ_CAST(struct gtm_control, arg, CONTROL_KIND);
	const struct steer_conf *conf = control->data->steer->conf;
	const char *region = admin_query(request, "region");
	const struct moves_edge edge = { admin_query(request, "edge"),
					 region ? steer_conf_region(conf, region)
						: conf->n_regions };
	CLEANUP(buf_fini) struct buf letters;

	buf_init(&letters, RPC_TARGET_MAX);
	if (!edge.name || edge.region == conf->n_regions) {
		admin_fail(request, 400,
			   "edge and region are required; the region must be in `regions`");
		return;
	}
	CLEANUP(free_drop) uint64_t *keys = calloc(conf->n_services + 1, sizeof(*keys));
	if (!keys) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	for (size_t i = 0; i < conf->n_services; i++)
		keys[i] = dns_move_service_key(conf->services[i].name);
	add_places(control, &edge, keys, span_str(admin_query(request, "clients") ?: ""), &letters);
	json_t *moves =
		admin_query(request, "only") ? json_array() : moves_json(control, &edge, keys);
	admin_reply_json(request,
			 json_pack("{s:o, s:s}", "moves", moves, "clients", buf_text(&letters)));
}
