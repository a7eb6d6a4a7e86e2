/* SPDX-License-Identifier: Apache-2.0
 *
 * view_build: a view is what the groups know, and what the other parts of the cluster's thread add.
 */
#include "cluster/cluster_priv.h"
#include "core/error.h"
#include "core/obj.h"
#include "core/small_file.h"

static void add_keyring(const struct keyring *keyring, struct view *view)
{
	uint8_t hash[CRYPTO_HASH_BYTES] = { 0 };

	_Static_assert((int)VIEW_MAX_SECRETS == (int)KEYRING_MAX_SECRETS, "a view shows all");
	view->keyring_revision = keyring->revision;
	view->n_secrets = keyring->n_secrets;
	for (size_t i = 0; i < keyring->n_secrets; i++) {
		const struct keyring_secret *secret = &keyring->secrets[i];

		(void)crypto_sha256(span_of(secret->bytes, CRYPTO_KEY_BYTES), hash);
		view->secrets[i].id = secret->id;
		view->secrets[i].in_use = i == keyring->in_use;
		hex_write(span_of(hash, 4), view->secrets[i].mark);
	}
}

struct view *view_build(struct cluster *cluster)
{
	struct view *view = groups_view(cluster->groups, cluster->past);

	if (!view)
		return NULL;
	view->evicted = view_bytes(
		view, span_of(cluster->evictions.ids, cluster->evictions.n * MEMBER_ID_BYTES));
	if (cluster->evictions.n && !view->evicted.len) {
		view_unref(view);
		return NULL;
	}
	for (size_t i = 0; cluster->events && i < view->n_members; i++)
		view->members[i].confirmed =
			events_confirmed(cluster->events, &view->members[i].id);
	if (cluster->events)
		view->beyond = *events_beyond(cluster->events);
	add_keyring(&cluster->keyring, view);
	view->is_deaf = drive_is_deaf(cluster);
	view->number = ++cluster->view_number;
	return view;
}

struct view_mail {
	struct mail mail;
	struct view *view; /* one reference */
	cluster_view_fn fn;
	void *arg;
};

static void on_view_mail(struct mail *mail, bool dropped)
{
	struct view_mail *view_mail = CONTAINER_OF(mail, struct view_mail, mail);

	if (dropped)
		view_unref(view_mail->view);
	else
		view_mail->fn(view_mail->view, view_mail->arg);
	free(view_mail);
}

int view_give(struct view *view, const struct subscriber *to)
{
	struct view_mail *mail = calloc(1, sizeof(*mail));

	if (!mail)
		return err_new(-ENOMEM);
	mail->mail.fn = on_view_mail;
	mail->view = view_ref(view);
	mail->fn = to->fn;
	mail->arg = to->arg;
	mailbox_post(to->mailbox, &mail->mail);
	return 0;
}
