/* SPDX-License-Identifier: Apache-2.0
 *
 * precheck: no response from the coordinating GTM is an error; from another member, a finding.
 */
#include "ctl/drill/precheck.h"

#include "ctl/drill/defaults.h"
#include "ctl/drill/objectives.h"

enum { MAX_REFUSALS = 8 }; /* each may cost a timeout, and more add no information */

/* On failure, returns NULL and stores the reason in `findings` under the member's name. */
static json_t *ask_member(struct ctl *ctl, const struct ask *ask, json_t *findings)
{
	struct ask_answer answer;

	if (json_object_size(findings) >= MAX_REFUSALS)
		return NULL;
	ctl->ask(&ctl->door, ask, &answer);
	if (answer.r == 0)
		return answer.json;
	json_set_span(findings, ask->at, span_str(refusal_of(&answer)));
	json_decref(answer.json);
	return NULL;
}

static json_t *find_dissent(struct ctl *ctl, const json_t *plan, const char *path)
{
	json_t *dissent = json_object();

	JSON_EACH (gtm, json_object_get(plan, "gtms")) {
		const struct ask ask = { .path = path, .at = json_string_value(gtm) };
		CLEANUP(json_drop) json_t *theirs = ask_member(ctl, &ask, dissent);

		if (theirs && strcmp(string_at(theirs, "digest"), string_at(plan, "digest")) != 0)
			json_object_set_new(
				dissent, ask.at,
				json_sprintf("it disagrees with %s about which regions are up",
					     string_at(plan, "gtm")));
	}
	return dissent;
}

static json_t *find_refusals(struct ctl *ctl, const struct drill *drill, const json_t *plan,
			     const char *order)
{
	json_t *refusals = json_object();

	JSON_EACH (member, json_object_get(plan, "members")) {
		const struct ask ask = { .path = order,
					 .method = "POST",
					 .at = string_at(member, "name") };

		if (strcmp(ask.at, string_at(plan, "gtm")) == 0)
			json_object_set_new(refusals, ask.at,
					    json_string("the coordinating GTM cannot be a target; "
							"select another GTM with --admin"));
		else
			json_decref(ask_member(ctl, &ask, refusals));
	}
	for (size_t i = 0; i < drill->n_observers; i++) {
		const struct ask ask = { .path = "/drill/clients",
					 .at = drill->observers[i].member };

		if (ask.at)
			json_decref(ask_member(ctl, &ask, refusals));
	}
	return refusals;
}

static int ask_lease(struct ctl *ctl, json_t **ret_lease)
{
	CLEANUP(json_drop) json_t *door = NULL;
	int status = command_ask(ctl, &(struct ask){ .path = "/drill/fault" }, &door);

	if (status == COMMAND_OK)
		status = command_ask(ctl, &(struct ask){ .path = "/drill", .at = "@gtm" },
				     ret_lease);
	if (status != COMMAND_OK)
		return status;
	if (ctl->door.at || strcmp(string_at(door, "member"), string_at(*ret_lease, "gtm")) != 0)
		return command_fail(ctl, COMMAND_USAGE,
				    "a drill needs a direct connection to a GTM's admin endpoint; "
				    "select a GTM with --admin, and do not use --at");
	json_object_del(*ret_lease, "history");
	return COMMAND_OK;
}

static int ask_sight(struct ctl *ctl, const struct drill *drill, json_t **ret_sight)
{
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_add_str(&path, "/drill/sight?addresses=1");
	path_add(&path, "name", drill->clients.steered_name);
	return command_ask(ctl, &(struct ask){ .path = buf_text(&path) }, ret_sight);
}

static int ask_plan(struct ctl *ctl, const struct drill *drill, json_t **ret_plan)
{
	CLEANUP(buf_fini) struct buf path, order;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_add_str(&path, "/drill/plan?");
	drill_add_fault_query(drill, &path);
	drill_add_target_query(drill, &path);
	buf_init(&order, COMMAND_MAX_PATH_BYTES);
	buf_printf(&order, "/drill/fault?check=1&for_ms=%lld&", (long long)drill_fault_ms(drill));
	drill_add_fault_query(drill, &order);
	int status = command_ask(
		ctl, &(struct ask){ .path = buf_text(&order) ? buf_text(&path) : NULL }, ret_plan);
	if (status != COMMAND_OK)
		return status;
	json_t *plan = *ret_plan;
	json_object_set_new(plan, "dissent", find_dissent(ctl, plan, buf_text(&path)));
	json_object_set_new(plan, "refusals", find_refusals(ctl, drill, plan, buf_text(&order)));
	return COMMAND_OK;
}

static json_t *clients_json(const struct drill *drill)
{
	json_t *observers = json_array();

	for (size_t i = 0; i < drill->n_observers; i++) {
		const struct script *script = &drill->observers[i].script;
		char subnet[PREFIX_TEXT_MAX];

		json_array_append_new(
			observers,
			json_pack("{s:s, s:i, s:s*, s:s*}", "name", drill->observers[i].name,
				  "clients", (int)script->n_clients, "subnet",
				  script->subnet.len ? prefix_text(&script->subnet, subnet) : NULL,
				  "resolvers", script->resolvers));
	}
	return json_pack("{s:s, s:b, s:o}", "url", drill->clients.url, "skip_verify",
			 drill->clients.skip_verify, "observers", observers);
}

int survey_take(struct ctl *ctl, struct conf *conf, struct drill *drill, const char *target,
		struct survey *survey)
{
	CLEANUP(json_drop) json_t *lease = NULL, *sight = NULL, *settings = NULL;
	int status = ask_lease(ctl, &lease);

	*survey = (struct survey){ 0 };
	if (status == COMMAND_OK)
		status = discover(
			ctl, &(struct discovery){ conf, drill, string_at(lease, "gtm"), target },
			&settings);
	if (status == COMMAND_OK)
		status = ask_sight(ctl, drill, &sight);
	if (status == COMMAND_OK)
		status = ask_plan(ctl, drill, &survey->plan);
	if (status != COMMAND_OK)
		return status;
	json_object_set(survey->plan, "lease", lease);
	json_object_set(survey->plan, "ttl_s", json_object_get(sight, "ttl_s"));
	json_object_set(survey->plan, "settings", settings);
	json_object_set_new(survey->plan, "clients", clients_json(drill));
	objectives_derive(drill, survey->plan);
	survey->addresses = json_incref(json_object_get(sight, "addresses"));
	survey->is_clear = plan_check(survey->plan, drill, time(NULL));
	return COMMAND_OK;
}

void survey_fini(struct survey *survey)
{
	json_decref(survey->plan);
	json_decref(survey->addresses);
}
