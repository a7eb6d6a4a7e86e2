/* SPDX-License-Identifier: Apache-2.0
 *
 * ticket_key_rotation: rotates the TLS session ticket keys, or installs those of the cluster.
 */
#include "core/base/obj.h"
#include "edge/control/control_priv.h"

static void schedule_ticket_rotation(struct edge_control *control)
{
	int64_t wait_ms = control->env.config->edge->tls.ticket_rotation_ms;

	loop_timer_set(&control->tickets_timer, mono_add_ms(loop_now(control->env.loop), wait_ms));
}

static bool derive_ticket_key(const uint8_t secret[CLUSTER_SECRET_BYTES],
			      struct tls_ticket_key *ret_key)
{
	return crypto_hkdf_sha256(span_of(secret, CLUSTER_SECRET_BYTES), SPAN_NONE,
				  SPAN_LIT("meridian session ticket 1"), (uint8_t *)ret_key,
				  sizeof(*ret_key)) == 0;
}

/* The cluster's first keys arrive just after the start, so the local key is kept to decrypt tickets
 * issued until then. Later sets include the previous key, except after an eviction, because the
 * evicted member has it. */
void edge_set_ticket_keys(const struct cluster_secrets *secrets, void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	struct tls_ticket_key keys[CLUSTER_SECRETS + 1];
	size_t n = CLUSTER_SECRETS;
	bool old, ok = true;

	_Static_assert((int)CLUSTER_SECRETS + 1 <= (int)TLS_TICKET_KEYS, "there is room for all");
	for (size_t i = 0; i < CLUSTER_SECRETS; i++)
		ok &= derive_ticket_key(secrets->keys[i], &keys[i]);
	if (!control->tickets_shared)
		n += tls_tickets_find(control->env.config->tickets, NULL, &keys[n], &old);
	if (ok) {
		tls_tickets_set(control->env.config->tickets, keys, n);
		control->tickets_shared = true;
	}
	crypto_wipe(keys, sizeof(keys));
}

static void on_ticket_rotation_timer(void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	int r = control->tickets_shared ? 0 : tls_tickets_rotate(control->env.config->tickets);

	if (r < 0)
		LOG_ERROR("tickets.kept", kv_err(r));
	schedule_ticket_rotation(control);
}

void edge_tickets_start(struct edge_control *control)
{
	loop_timer_init(&control->tickets_timer, control->env.loop, on_ticket_rotation_timer,
			control);
	schedule_ticket_rotation(control);
}
