/* SPDX-License-Identifier: Apache-2.0
 *
 * overrides: what operators have said of regions (`meridianctl override`). Each GTM says all that
 * it knows, and for one region and service the highest number holds; so an order outlives the GTM
 * that took it. Times travel as ages: no clock has to be right. Pure. One thread at a time.
 */
#pragma once

#include "cluster/codec/fact_codec.h"
#include "core/base/json.h"
#include "gtm/proximity/rtt_network.h"

enum { MAX_ORDERS = 96, ORDER_REASON_MAX = 96, ORDER_MAX_S = 366 * 86400 };

enum order_kind { ORDER_CLEAR, ORDER_UP, ORDER_DOWN, ORDER_DRAIN, N_ORDER_KINDS };
const char *order_kind_name(enum order_kind kind); /* "clear" … */

struct order {
	char region[VIEW_NAME_MAX];
	char service[CONTENT_NAME_MAX + 1]; /* "": all */
	char reason[ORDER_REASON_MAX];
	enum order_kind kind;
	uint32_t to_permille; /* of its clients that the region keeps */
	uint32_t lasts_s;     /* 0: until it is cleared */
	uint32_t ramp_s;      /* to get there, but for ORDER_DOWN; and to get back */
	/* By orders_give(): */
	uint64_t number;
	uint32_t from_permille;
	mono_t given_at;
};

struct orders { /* begins as zeros */
	struct order all[MAX_ORDERS];
	size_t n;
	uint64_t revision; /* one more with each that is new to us */
};

/* ORDER_CLEAR for all services ends those for single ones, too. Errors: -ENOBUFS: as many are in
 * force as there may be. */
int orders_give(struct orders *orders, const struct order *order, struct moment moment);
/* Is there one for its region, and for its service if it has one? */
bool orders_name(const struct orders *orders, const struct order *like);

struct ordered {
	uint16_t permille; /* that the region keeps now */
	bool is_forced_up;
};
struct ordered orders_for(const struct orders *orders, const char *service, const char *region,
			  mono_t now);

/* Behind what `out` holds. Errors: -ENOMEM. */
int orders_pack(const struct orders *orders, mono_t now, struct buf *out);
/* Takes what is newer from a note that was packed at that time; what is none has nothing. */
void orders_merge(struct orders *orders, struct span note, mono_t packed_at);
/* Those that still do something. Owned by the caller. */
json_t *orders_to_json(const struct orders *orders, mono_t now);
