/* SPDX-License-Identifier: Apache-2.0
 *
 * orders: what the experiments (experiments.h) tell the workers to do with a kind of request. All
 * workers share one fixed table. Only the control thread sets an order; any thread follows one.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { ORDER_SLOTS = 1 << 14, ORDER_ALL = 1000 };

enum course {
	COURSE_HOME,     /* a safe request that fails here is repeated elsewhere */
	COURSE_TRYING,   /* the next few requests are forwarded */
	COURSE_AWAY,     /* they do better elsewhere, and only trials stay here */
	COURSE_BACK_OFF, /* they do no better elsewhere: none is repeated or forwarded */
};

struct order {
	uint32_t key; /* 0: there is no order */
	enum course course;
	uint16_t home_share;    /* of ORDER_ALL, with COURSE_AWAY */
	bool needs_safe_trials; /* a failed trial can then be hidden */
	bool is_failing;        /* such requests of other edges would fail here */
};

struct orders { /* starts zeroed */
	_Atomic uint32_t n;
	_Atomic uint64_t slots[ORDER_SLOTS];
};

/* The keys of one request, as in struct outcome_sample. */
struct order_keys {
	uint32_t service, kind, directory;
};

/* The key of the order for all of a service's requests. No kind has an odd key. */
static inline uint32_t order_key_of_service(uint32_t service)
{
	return service | 1;
}

static inline bool order_is_of_service(struct order order)
{
	return order.key & 1;
}

static inline bool orders_exist(const struct orders *orders)
{
	return atomic_load_explicit(&orders->n, memory_order_relaxed) > 0;
}

/* It may displace another key's order. */
void orders_set(struct orders *orders, struct order order);
void orders_remove(struct orders *orders, uint32_t key);
/* The next `n` requests of an order are forwarded (COURSE_TRYING) or stay here (COURSE_AWAY). */
void orders_grant(struct orders *orders, uint32_t key, uint8_t n);
bool orders_has_grant(const struct orders *orders, uint32_t key);

struct order orders_find(const struct orders *orders, struct order_keys keys);

enum order_step { ORDER_STAY, ORDER_FORWARD, ORDER_TRY_HERE };
/* Decides for one request. `dice` is below ORDER_ALL. */
enum order_step orders_follow(struct orders *orders, struct order order, bool is_safe,
			      uint32_t dice);
