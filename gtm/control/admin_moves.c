/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_moves: /moves, at which an edge learns which of its clients DNS has moved. RECORD_MOVES
 * tells the edges when to ask.
 */
#include <event2/keyvalq_struct.h>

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

static json_t *moved_services_json(const struct gtm_control *control, const struct moves_edge *edge)
{
	const struct steer_table *table = control->data->steer;
	const mono_t now = loop_now(control->loop);
	json_t *services = json_array();
	struct dns_move move;

	for (size_t i = 0; i < table->conf->n_services; i++) {
		if (moves_get(control->moves, table, i, edge, now, &move))
			json_array_append_new(services,
					      json_pack("{s:s, s:i, s:b, s:I, s:I, s:I}", "name",
							table->conf->services[i].name, "ttl_s",
							(int)move.ttl_s, "out", move.is_out,
							"from_age_ms", age_ms(now, move.from),
							"first_age_ms", age_ms(now, move.first),
							"last_age_ms", age_ms(now, move.last)));
	}
	return services;
}

/* Each parameter ".SERVICE=ADDRESS" gets two letters: an enum dns_place, and whether the address
 * predicts the client's answer (y), does not (n), or has not been seen by this GTM (?). */
static void add_places(const struct gtm_control *control, const struct moves_edge *edge,
		       const struct evkeyvalq *query, struct buf *letters)
{
	const struct steer_table *table = control->data->steer;
	const struct evkeyval *param;

	TAILQ_FOREACH (param, query, next) {
		if (param->key[0] != '.')
			continue;
		size_t service = steer_conf_service(table->conf, param->key + 1);
		struct addr client;
		bool is_universal;

		if (service == table->conf->n_services ||
		    !addr_parse_ip(span_str(param->value), &client)) {
			buf_add_str(letters, "??");
			continue;
		}
		buf_add_byte(letters, (uint8_t)moves_place(control->moves, table, service, edge,
							   &client, &is_universal));
		enum asker asker = askers_get(&control->askers, askers_hash(addr_ip(&client)));
		buf_add_byte(letters, is_universal ? 'y' : (uint8_t) "?yn"[asker]);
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
	add_places(control, &edge, request->query, &letters);
	admin_reply_json(request,
			 json_pack("{s:o, s:s}", "services", moved_services_json(control, &edge),
				   "clients", buf_text(&letters)));
}
