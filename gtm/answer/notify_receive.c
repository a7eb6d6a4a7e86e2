/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_receive: answers a NOTIFY for a secondary zone, and triggers the zone's refresh.
 */
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/notify_wakeup.h"
#include "gtm/answer/xfr_out.h"

/* RFC 1996 3.10: accepted only from a primary of the zone, with its TSIG key if it has one. */
void answer_notify(struct dns_response *a)
{
	const struct query *q = &a->question->query;
	const struct xfr_rule *rule =
		xfr_rule_find(a->ctx->primaries, span_of(q->name, q->name_len));

	if (!rule || !xfr_is_peer(rule, a->from, a->key)) {
		a->rcode = rule || zone_set_find(a->ctx->zones, span_of(q->name, q->name_len))
				   ? RCODE_REFUSED
				   : RCODE_NOTAUTH;
		return;
	}
	a->flags |= FLAG_AA;
	atomic_fetch_add(rule->n_notifies, 1);
	notify_wakeup_post(a->ctx->wakeup);
}
