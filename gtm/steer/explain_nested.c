/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/steer/explain_nested.h"

#include "core/base/json_fields.h"
#include "core/base/obj.h"
#include "gtm/resolve/target_response_parse.h"
#include "gtm/steer/path_status.h"
#include "gtm/steer/query_log_reason.h"
#include "gtm/steer/table_rows.h"

static json_t *explain_one_name(const struct steer_table *table, size_t name,
				const struct client_net *client, const struct rtt_store *rtts,
				mono_t now)
{
	json_t *root = steer_explain(table, name, client, rtts, now);

	path_status_explain(root, table, name, client, rtts, now);
	return root;
}

struct nested_walk {
	const struct steer_table *table;
	const struct client_net *client;
	const struct rtt_store *rtts;
	mono_t now;
	json_t *steps, *explained; /* the latter is a set of names */
	/* The flattened answer, of both families. */
	json_t *addresses;
	uint32_t ttl_s;
	uint8_t scope_bits;
	const char *failure; /* the reason for a SERVFAIL; NULL: none */
};

static void add_nested_steps(struct nested_walk *walk, size_t parent, size_t name)
{
	const struct steer_name_conf *names = walk->table->conf->names;

	if (json_object_get(walk->explained, names[name].name))
		return;
	json_object_set_new(walk->explained, names[name].name, json_true());
	CLEANUP(json_drop)
	json_t *root = explain_one_name(walk->table, name, walk->client, walk->rtts, walk->now);
	json_t *steps = json_object_get(root, "steps");

	json_array_insert_new(
		steps, 0,
		json_pack("{s:s, s:o}", "step", "nested", "text",
			  json_sprintf("%s answers for %s", names[name].name, names[parent].name)));
	for (size_t i = 0; i < json_array_size(steps); i++) {
		json_t *step = json_array_get(steps, i);

		json_object_set_new(step, "name", json_string(names[name].name));
		if (!has_text(step, "step", "client"))
			json_array_append(walk->steps, step);
	}
}

static void add_nested_address(struct nested_walk *walk, struct addr addr)
{
	char text[IP_TEXT_MAX];

	json_array_append_new(walk->addresses, json_string(addr_ip_text(&addr, text)));
}

/* Follows alias_flatten(). Returns false if the query fails at this name. */
static bool add_nested_answer(struct nested_walk *walk, size_t name, enum target_family f)
{
	struct steer_answer answer;
	int outcome = steer_choose(walk->table, name, target_family_type(f), walk->client, &answer);

	walk->scope_bits = MAX(walk->scope_bits, answer.scope_bits);
	for (size_t i = 0; outcome != STEER_PROHIBITED && i < answer.n_records; i++) {
		struct span data = rrset_record_data(answer.records[i]->bytes);

		walk->ttl_s = MIN(walk->ttl_s, MIN(answer.ttl_s, rrset_ttl_s(answer.records[i])));
		if (answer.records[i]->type != DNS_TYPE_CNAME) {
			add_nested_address(walk, addr_from_ip(data, 0));
			continue;
		}
		const struct target *target = target_set_find(walk->table->decision->targets, data);
		const struct target_rrset *set = target ? &target->families[f] : NULL;

		if (!set || (!target_is_usable(set->state) && set->state != TARGET_STEERED))
			return false;
		if (set->n_addrs || set->state == TARGET_STEERED)
			walk->ttl_s = MIN(walk->ttl_s, set->ttl_s);
		struct addr addrs[TARGET_MAX_ADDRS];
		const struct target_rrset working =
			steer_working_addresses(walk->table, name, target, f, addrs);

		for (size_t k = 0; k < working.n_addrs; k++)
			add_nested_address(walk, working.addrs[k]);
	}
	return outcome == STEER_CHOSEN || outcome == STEER_NESTED;
}

static json_t *walk_nested_path(struct nested_walk *walk, size_t name, enum target_family f)
{
	uint16_t type = target_family_type(f);
	json_t *path = json_array();

	for (;;) {
		const struct steer_reason reason =
			steer_reason_of(walk->table, name, type, walk->client);
		int32_t next = steer_nested_name(walk->table, name, type, walk->client);

		json_array_append_new(path, json_pack("{s:s, s:s?, s:s}", "name",
						      walk->table->conf->names[name].name, "region",
						      reason.region, "reason", reason.word));
		if (!add_nested_answer(walk, name, f))
			walk->failure = reason.word;
		if (next == ZONE_NO_STEER)
			return path;
		add_nested_steps(walk, name, (size_t)next);
		name = (size_t)next;
	}
}

json_t *explain_nested(const struct steer_table *table, size_t name,
		       const struct client_net *client, const struct rtt_store *rtts, mono_t now)
{
	json_t *root = explain_one_name(table, name, client, rtts, now);
	json_t *answer = json_object_get(root, "answer");
	CLEANUP(json_drop) json_t *explained = json_object();
	CLEANUP(json_drop) json_t *addresses = json_array();
	struct nested_walk walk = { table,
				    client,
				    rtts,
				    now,
				    json_object_get(root, "steps"),
				    explained,
				    addresses,
				    .ttl_s = table->rows[name].ttl_s };

	if (!table->rows[name].level)
		return root;
	CLEANUP(json_drop) json_t *ipv4 = walk_nested_path(&walk, name, TARGET_IPV4);
	size_t n_ipv4 = json_array_size(addresses);
	CLEANUP(json_drop) json_t *ipv6 = walk_nested_path(&walk, name, TARGET_IPV6);

	json_object_set(root, "path", ipv4);
	if (json_array_size(addresses) > n_ipv4 && !json_equal(ipv4, ipv6))
		json_object_set(root, "path_ipv6", ipv6);
	json_object_set_new(answer, "scope", json_integer(walk.scope_bits));
	if (json_object_get(answer, "cname") || !json_object_size(explained))
		return root;
	json_object_set(answer, "addresses", addresses);
	json_object_set_new(answer, "ttl_s", json_integer(walk.ttl_s));
	if (walk.failure && !json_array_size(addresses))
		json_object_update_new(answer,
				       json_pack("{s:n, s:s}", "region", "reason", walk.failure));
	return root;
}
