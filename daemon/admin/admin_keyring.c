/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_keyring: a change that would cut a member off is refused here, from the view, before it is
 * gossiped. Members that are down count too, because they may return.
 */
#include "daemon/admin/admin_keyring.h"

#include <stdio.h>

#include "core/base/error.h"

enum { USE_LEAST_PCT = 99 };

static bool has_secret(const struct view_member *member, size_t i)
{
	return (member->has_secrets >> i & 1) != 0;
}

static size_t count_live(const struct view *view, size_t secret, size_t *ret_n_having)
{
	size_t n = 0;

	*ret_n_having = 0;
	for (size_t i = 0; i < view->n_members; i++) {
		n += member_is_live(view->members[i].state);
		*ret_n_having += member_is_live(view->members[i].state) &&
				 has_secret(&view->members[i], secret);
	}
	return n;
}

/* ---- GET ---- */

static json_t *secret_json(const struct view *view, size_t i)
{
	json_t *without = json_array();
	size_t n_having;

	(void)count_live(view, i, &n_having);
	for (size_t k = 0; k < view->n_members; k++) {
		const struct view_member *member = &view->members[k];

		if (!has_secret(member, i))
			json_array_append_new(without,
					      json_pack("{s:s, s:s}", "name", member->name, "state",
							member_state_name(member->state)));
	}
	return json_pack("{s:i, s:s, s:b, s:I, s:o}", "id", (int)view->secrets[i].id, "mark",
			 view->secrets[i].mark, "in_use", view->secrets[i].in_use, "members",
			 (json_int_t)n_having, "without", without);
}

static void list(struct admin_request *request, const struct view *view)
{
	json_t *secrets = json_array();
	size_t n_having;

	for (size_t i = 0; i < view->n_secrets; i++)
		json_array_append_new(secrets, secret_json(view, i));
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:I, s:I, s:o}", "revision", (json_int_t)view->keyring_revision,
				 "members", (json_int_t)count_live(view, 0, &n_having), "secrets",
				 secrets);
	admin_say(request, TAKE(root));
}

/* ---- POST ---- */

struct wish {
	enum keyring_change change;
	uint64_t id;
	bool force;
};

static bool read_wish(const struct admin_request *request, struct wish *ret_wish)
{
	static const char *const names[] = { "install", "use", "remove" };
	const char *force = admin_query(request, "force");
	unsigned n = 0;

	*ret_wish = (struct wish){ .force = force && strcmp(force, "1") == 0 };
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		const char *value = admin_query(request, names[i]);

		if (!value)
			continue;
		ret_wish->change = (enum keyring_change)i;
		n += span_to_u64(span_str(value), UINT8_MAX, &ret_wish->id) && ret_wish->id > 0;
	}
	return n == 1;
}

static size_t index_of(const struct view *view, uint64_t id)
{
	size_t i = 0;

	while (i < view->n_secrets && view->secrets[i].id != id)
		i++;
	return i;
}

/* Counts on from the highest id, so that an id that a member may still hold is not reused soon. */
static uint8_t free_id(const struct view *view)
{
	uint8_t id = 0;

	for (size_t i = 0; i < view->n_secrets; i++)
		id = MAX(id, view->secrets[i].id);
	do
		id = id == UINT8_MAX ? 1 : id + 1;
	while (index_of(view, id) < view->n_secrets);
	return id;
}

static int refuse(char *reterr, const char *text)
{
	snprintf(reterr, 256, "%s", text);
	return -EBUSY;
}

static int check_use(const struct view *view, const struct wish *wish, char *reterr)
{
	size_t n_having, n = count_live(view, index_of(view, wish->id), &n_having);

	if (wish->force || n_having * 100 >= n * USE_LEAST_PCT)
		return 0;
	snprintf(reterr, 256,
		 "only %zu of %zu live members have secret %u: check `meridianctl keyring list`, "
		 "and wait for the others",
		 n_having, n, (unsigned)wish->id);
	return -EBUSY;
}

/* No member may be left without a secret. */
static int check_remove(const struct keyring_pages *pages, const struct wish *wish, char *reterr)
{
	const struct view *view = *pages->view;
	size_t at = index_of(view, wish->id);
	bool told = pages->used_revision > view->keyring_revision;

	if (told ? pages->used == wish->id : view->secrets[at].in_use)
		return refuse(reterr, "the secret is in use: switch to another with `meridianctl "
				      "keyring use` first");
	for (size_t i = 0; i < view->n_members && !wish->force; i++) {
		const struct view_member *member = &view->members[i];

		if ((member->has_secrets & ~(1u << at)) != 0)
			continue;
		snprintf(reterr, 256,
			 "%s (%s) would be cut off: it has no other secret. Wait for it, or use "
			 "--force and later copy another member's cluster.keys to it",
			 member->name, member_state_name(member->state));
		return -EBUSY;
	}
	return 0;
}

static int check(const struct keyring_pages *pages, struct wish *wish, char *reterr)
{
	const struct view *view = *pages->view;

	if (wish->change == KEYRING_INSTALL) {
		wish->id = free_id(view);
		return view->n_secrets < VIEW_MAX_SECRETS
			       ? 0
			       : refuse(reterr,
					"the keyring is full with 8 secrets: remove one first");
	}
	if (index_of(view, wish->id) == view->n_secrets) {
		snprintf(reterr, 256, "the keyring has no secret %u", (unsigned)wish->id);
		return -ENOENT;
	}
	return wish->change == KEYRING_USE ? check_use(view, wish, reterr)
					   : check_remove(pages, wish, reterr);
}

static void on_keyring(struct admin_request *request, void *arg)
{
	struct keyring_pages *pages = arg;
	const struct view *view = *pages->view;
	char reterr[256];
	struct wish wish;

	if (!*pages->cluster || !view) {
		admin_fail(request, 404,
			   "this member has no `cluster` section, or is still starting");
		return;
	}
	if (view->is_regional) {
		admin_fail(request, 409,
			   "this edge knows only its own region, so it cannot check which members "
			   "have a secret: run the command on a GTM");
		return;
	}
	if (request->method == ADMIN_GET) {
		list(request, view);
		return;
	}
	if (!read_wish(request, &wish)) {
		admin_fail(request, 400, "expected ?install=1, ?use=N or ?remove=N");
		return;
	}
	int r = check(pages, &wish, reterr);
	if (r < 0) {
		admin_fail(request, r == -ENOENT ? 404 : 409, reterr);
		return;
	}
	if (cluster_change_keyring(*pages->cluster, wish.change, (uint8_t)wish.id) < 0) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	if (wish.change == KEYRING_USE) {
		pages->used = (uint8_t)wish.id;
		pages->used_revision = view->keyring_revision + 1;
	}
	request->content_type = "application/json";
	buf_printf(request->out, "{\"id\":%u}", (unsigned)wish.id);
}

static void on_evictions(struct admin_request *request, void *arg)
{
	const struct keyring_pages *pages = arg;
	int r = *pages->cluster ? cluster_evict(*pages->cluster, request->body) : -ENOENT;

	if (r < 0) {
		admin_fail(request, r == -ENOMEM ? 500 : 400,
			   r == -ENOENT
				   ? "this member has no `cluster` section, or is still starting"
				   : "expected an eviction list signed by this cluster's key, as "
				     "`meridianctl cluster evict` creates");
		return;
	}
	request->content_type = "application/json";
	buf_add_str(request->out, "{}");
}

int keyring_pages_open(struct admin *admin, struct keyring_pages *pages)
{
	int r = admin_page(admin, "/keyring", ADMIN_GET | ADMIN_POST, on_keyring, pages,
			   "the gossip secrets and the members that have them; ?install=1, ?use=N, "
			   "?remove=N and &force=1 change them on all members");

	if (r == 0)
		r = admin_page(admin, "/evictions", ADMIN_POST, on_evictions, pages,
			       "accepts a list of evicted members, signed by the cluster key");
	return err_pass(r);
}
