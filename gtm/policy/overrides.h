/* SPDX-License-Identifier: Apache-2.0
 *
 * overrides: operator commands that set a region up, down or drained (`meridianctl override`). Each
 * GTM gossips all that it knows, and for one region and service the highest number wins, so an
 * override outlives the GTM that accepted it. Times are sent as ages, so clocks need not agree.
 * Pure. One thread at a time.
 */
#pragma once

#include "cluster/codec/fact_codec.h"
#include "core/base/json.h"
#include "gtm/proximity/rtt_network.h"

enum { MAX_ORDERS = 96, ORDER_REASON_MAX = 96, ORDER_MAX_S = 366 * 86400 };

enum order_kind { ORDER_CLEAR, ORDER_UP, ORDER_DOWN, ORDER_DRAIN, N_ORDER_KINDS };
const char *order_kind_name(enum order_kind kind);

struct order {
	char region[VIEW_NAME_MAX];
	char service[CONTENT_NAME_MAX + 1]; /* "": all */
	char reason[ORDER_REASON_MAX];
	enum order_kind kind;
	uint32_t to_permille; /* of its clients that the region keeps */
	uint32_t lasts_s;     /* 0: until it is cleared */
	uint32_t ramp_s;      /* to reach that share (except for OVERRIDE_DOWN), and to return */
	/* Set by overrides_add(): */
	uint64_t number;
	uint32_t from_permille;
	mono_t given_at;
};

struct orders { /* zero-initialized */
	struct order all[MAX_ORDERS];
	size_t n;
	uint64_t revision; /* incremented for each new override */
};

/* Clearing all services also clears each single one. Errors: -ENOBUFS if the set is full. */
int orders_give(struct orders *orders, const struct order *order, struct moment moment);
/* True if an override exists for the region of `like`, and for its service if it names one. */
bool orders_name(const struct orders *orders, const struct order *like);

struct ordered {
	uint16_t permille; /* that the region keeps now */
	bool is_forced_up;
};
struct ordered orders_for(const struct orders *orders, const char *service, const char *region,
			  mono_t now);

/* Appends to `out`. Errors: -ENOMEM. */
int orders_pack(const struct orders *orders, mono_t now, struct buf *out);
/* Merges the newer overrides from a record that was packed at `packed_at`. Ignores invalid data. */
void orders_merge(struct orders *orders, struct span note, mono_t packed_at);
/* Lists the overrides that still have an effect. Owned by the caller. */
json_t *orders_to_json(const struct orders *orders, mono_t now);
