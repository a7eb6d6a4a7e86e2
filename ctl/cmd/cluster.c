/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster: `meridianctl cluster` creates the CA, issues member certificates and evicts members.
 */
#include <stdio.h>
#include <time.h>

#include "cluster/identity/cluster_ca.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "ctl/lib/did_you_mean.h"

/* Takes ownership of `json`. */
static int print_result(struct ctl *ctl, json_t *json)
{
	command_print_json(ctl, json);
	json_decref(json);
	return COMMAND_OK;
}

static int cmd_cluster_init(struct ctl *ctl, int argc, char **argv)
{
	char error[IDENTITY_ERROR_MAX] = "";

	if (command_options(ctl, command_no_options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 2)
		return command_usage(ctl);
	if (ca_init(argv[1], error) < 0)
		return command_fail(ctl, COMMAND_FAILED, "%s", error);
	if (ctl->as_json)
		return print_result(ctl, json_pack("{s:s+, s:s+}", "key", argv[1], "/" CA_KEY_FILE,
						   "keyring", argv[1], "/" CA_KEYRING_FILE));
	buf_printf(&ctl->out,
		   "%s/" CA_KEY_FILE "   the cluster key: keep it off the members, and back it up\n"
		   "%s/" CA_KEYRING_FILE "  the keyring: copy it to every member, with mode 0600\n",
		   argv[1], argv[1]);
	return COMMAND_OK;
}

/* Parses "edge", "gtm", or both with a comma. Returns 0 for anything else. */
static unsigned parse_role_list(const char *text)
{
	struct span rest = span_str(text), word;
	unsigned roles = 0;

	while (span_cut(&rest, ',', &word)) {
		if (span_eq(word, SPAN_LIT("edge")))
			roles |= ROLE_EDGE;
		else if (span_eq(word, SPAN_LIT("gtm")))
			roles |= ROLE_GTM;
		else
			return 0;
	}
	return roles;
}

static int admit_member(struct ctl *ctl, const char *dir, const char *out,
			const struct cert_request *request)
{
	char error[IDENTITY_ERROR_MAX] = "", id_text[2 * MEMBER_ID_BYTES + 1];
	struct member_id id;

	if (ca_admit(dir, out, request, &id, error) < 0)
		return command_fail(ctl, COMMAND_FAILED, "%s", error);
	hex_write(span_of(id.bytes, MEMBER_ID_BYTES), id_text);
	if (ctl->as_json)
		return print_result(ctl,
				    json_pack("{s:s, s:s, s:s, s:I, s:s}", "id", id_text, "name",
					      request->name, "region", request->region, "days",
					      (json_int_t)request->days, "identity", out));
	buf_printf(&ctl->out, "%s admitted as %s in %s for %lld days: %s\n", id_text, request->name,
		   request->region, (long long)request->days, out);
	return COMMAND_OK;
}

static int cmd_cluster_admit(struct ctl *ctl, int argc, char **argv)
{
	struct cert_request request = { .not_before_s = time(NULL), .days = CA_DEFAULT_DAYS };
	const char *role = NULL, *out = NULL, *days = NULL;
	const struct command_option options[] = {
		{ "name", &request.name, NULL }, { "region", &request.region, NULL },
		{ "role", &role, NULL },         { "out", &out, NULL },
		{ "days", &days, NULL },         { .name = NULL },
	};
	uint64_t n_days;

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 2 || !request.name || !request.region || !role || !out)
		return command_usage(ctl);
	request.roles = parse_role_list(role);
	if (request.roles == 0)
		return command_fail(ctl, COMMAND_USAGE, "unknown role '%s'; expected edge or gtm",
				    role);
	if (days) {
		if (!span_to_u64(span_str(days), 36500, &n_days) || n_days == 0)
			return command_fail(ctl, COMMAND_USAGE, "--days: expected 1 to 36500");
		request.days = (int64_t)n_days;
	}
	return admit_member(ctl, argv[1], out, &request);
}

/* Returns the number of members with this name. `ret_id` is the ID of the last one. */
static size_t match_member_name(const json_t *status, const char *name, struct buf *ids,
				struct member_id *ret_id)
{
	const json_t *members = json_object_get(json_object_get(status, "view"), "members");
	size_t n = 0;

	JSON_EACH (member, members) {
		const char *member_name = json_string_value(json_object_get(member, "name"));
		const char *id = json_string_value(json_object_get(member, "id"));

		if (!member_name || !id || strcmp(member_name, name) != 0 ||
		    !hex_read(span_str(id), ret_id->bytes, MEMBER_ID_BYTES))
			continue;
		buf_printf(ids, " %s", id);
		n++;
	}
	return n;
}

/* `name` is a member ID in hex, or a member name, which is looked up in /status. */
static int resolve_member_id(struct ctl *ctl, const char *name, struct member_id *ret_id)
{
	json_t *status = NULL;
	struct buf ids;

	if (hex_read(span_str(name), ret_id->bytes, MEMBER_ID_BYTES))
		return COMMAND_OK;
	int result = command_get_members(ctl, &status);
	if (result != COMMAND_OK)
		return result;
	buf_init(&ids, 4096);
	size_t n = match_member_name(status, name, &ids, ret_id);
	const json_t *view = json_object_get(status, "view");
	CLEANUP(json_drop) json_t *names = names_in(json_object_get(view, "members"), "name");
	if (n == 0 && (flag_at(view, "regional") || !suggest_if_near(ctl, "member", name, names)))
		(void)command_fail(ctl, COMMAND_FAILED,
				   "%s knows no member '%s'; connect to a GTM, use --operator-key, "
				   "or give the id that "
				   "`cluster admit` printed",
				   api_address(&ctl->api), name);
	else if (n > 1)
		(void)command_fail(ctl, COMMAND_FAILED,
				   "%zu members are named '%s'; give one of these ids:%s", n, name,
				   buf_text(&ids));
	buf_fini(&ids);
	json_decref(status);
	return n == 1 ? COMMAND_OK : COMMAND_FAILED;
}

static int cmd_cluster_evict(struct ctl *ctl, int argc, char **argv)
{
	char error[IDENTITY_ERROR_MAX] = "";
	struct evictions evictions;
	struct member_id id;

	if (command_options(ctl, command_no_options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	int status = argc == 3 ? resolve_member_id(ctl, argv[2], &id) : command_usage(ctl);
	if (status != COMMAND_OK)
		return status;
	if (ca_evict(argv[1], &id, &evictions, error) < 0)
		return command_fail(ctl, COMMAND_FAILED, "%s", error);
	const struct api_request req = { .path = "/evictions",
					 .method = "POST",
					 .body = evictions_bytes(&evictions) };
	status = command_do(
		ctl, &req,
		"%s is evicted, and all members now ignore it.\nIt still has the cluster's "
		"secrets. Rotate them, starting with: meridianctl keyring install",
		argv[2]);
	if (status != COMMAND_OK)
		return command_fail(
			ctl, status,
			"the eviction did not reach the cluster; run the same command again");
	return COMMAND_OK;
}

static int cmd_cluster(struct ctl *ctl, int argc, char **argv)
{
	const char *what = argc > 1 ? argv[1] : "";

	if (strcmp(what, "init") == 0)
		return cmd_cluster_init(ctl, argc - 1, argv + 1);
	if (strcmp(what, "admit") == 0)
		return cmd_cluster_admit(ctl, argc - 1, argv + 1);
	if (strcmp(what, "evict") == 0)
		return cmd_cluster_evict(ctl, argc - 1, argv + 1);
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_cluster = {
	.name = "cluster",
	.summary = "create a cluster's keys, admit or evict members",
	.forms = COMMAND_FORMS(
		{ "init DIRECTORY",
		  "Creates the keys of a new cluster. The file cluster.key signs member certificates "
		  "and stays with the operator. The file cluster.keys is the keyring, which every "
		  "member needs. An existing cluster key is never overwritten." },
		{ "admit DIRECTORY --name NAME --region REGION --role edge|gtm --out DIRECTORY [--days N]",
		  "Creates a member's key and certificate, signed by the cluster key in DIRECTORY. "
		  "Running it again with the same --out renews the certificate and keeps the key." },
		{ "evict DIRECTORY MEMBER",
		  "Revokes a member, by name or id, so that all other members ignore it. Needs the "
		  "cluster key in DIRECTORY and a connection to any member." }),
	.options = COMMAND_FORMS(
		{ "--name NAME",
		  "The member's node.name." },
		{ "--region REGION",
		  "The member's node.region." },
		{ "--role edge|gtm",
		  "The daemon that the member runs." },
		{ "--out DIRECTORY",
		  "Where to write the key and certificate. Set the member's cluster.identity to a copy "
		  "of this directory." },
		{ "--days N",
		  "How long the certificate is valid, from 1 to 36500 days. The default is 3650." }),
	.run = cmd_cluster,
};
/* clang-format on */
