/* SPDX-License-Identifier: Apache-2.0
 *
 * orders: a key selects one slot, which is one atomic word.
 */
#include "edge/outcome/orders.h"

#include "core/base/must.h"

union order_slot {
	uint64_t word;
	struct {
		uint32_t key;
		uint16_t home_share;
		uint8_t n_granted;
		uint8_t course : 2, needs_safe_trials : 1, is_failing : 1;
	};
};
_Static_assert(sizeof(union order_slot) == sizeof(uint64_t), "one word");

static size_t order_index(uint32_t key)
{
	return key / 2 % ORDER_SLOTS;
}

static union order_slot order_load(const struct orders *orders, uint32_t key)
{
	return (union order_slot){ atomic_load_explicit(&orders->slots[order_index(key)],
							memory_order_relaxed) };
}

/* False: another thread has changed the slot, which `old` then holds. */
static bool order_replace(struct orders *orders, union order_slot *old, union order_slot next)
{
	return atomic_compare_exchange_weak(&orders->slots[order_index(next.key)], &old->word,
					    next.word);
}

void orders_set(struct orders *orders, struct order order)
{
	union order_slot old = order_load(orders, order.key), next = { 0 };

	MUST(order.key && order.home_share <= ORDER_ALL);
	next.key = order.key;
	next.home_share = order.home_share;
	next.course = order.course & 3;
	next.needs_safe_trials = order.needs_safe_trials;
	next.is_failing = order.is_failing;
	if (!old.key)
		orders->n++;
	do {
		next.n_granted =
			old.key == next.key && old.course == next.course ? old.n_granted : 0;
	} while (old.word != next.word && !order_replace(orders, &old, next));
}

void orders_remove(struct orders *orders, uint32_t key)
{
	if (!key || order_load(orders, key).key != key)
		return;
	orders->slots[order_index(key)] = 0;
	orders->n--;
}

void orders_grant(struct orders *orders, uint32_t key, uint8_t n)
{
	union order_slot slot = order_load(orders, key);

	if (slot.key != key)
		return;
	slot.n_granted = n;
	orders->slots[order_index(key)] = slot.word;
}

bool orders_has_grant(const struct orders *orders, uint32_t key)
{
	const union order_slot slot = order_load(orders, key);

	return slot.key == key && slot.n_granted;
}

static struct order order_of(const struct orders *orders, uint32_t key)
{
	const union order_slot slot = order_load(orders, key);

	if (!key || slot.key != key)
		return (struct order){ 0 };
	return (struct order){ key, (enum course)slot.course, slot.home_share,
			       slot.needs_safe_trials, slot.is_failing };
}

static bool order_forwards(struct order order)
{
	return order.course == COURSE_TRYING || order.course == COURSE_AWAY;
}

/* A directory also has kinds that work, so its failures alone hold nothing back. */
struct order orders_find(const struct orders *orders, struct order_keys keys)
{
	const struct order of_kind = order_of(orders, keys.kind);

	if (of_kind.course == COURSE_AWAY)
		return of_kind;
	struct order of_service = order_of(orders, order_key_of_service(keys.service));
	if (order_forwards(of_service))
		return of_service;
	if (of_kind.key)
		return of_kind;
	const struct order of_directory = order_of(orders, keys.directory);
	if (order_forwards(of_directory))
		return of_directory;
	of_service.course = COURSE_HOME;
	return of_service;
}

static bool order_take_grant(struct orders *orders, struct order order)
{
	union order_slot old = order_load(orders, order.key), next;

	do {
		if (old.key != order.key || old.course != order.course || !old.n_granted)
			return false;
		next = old;
		next.n_granted--;
	} while (!order_replace(orders, &old, next));
	return true;
}

enum order_step orders_follow(struct orders *orders, struct order order, bool is_safe,
			      uint32_t dice)
{
	if (order.course == COURSE_TRYING)
		return order_take_grant(orders, order) ? ORDER_FORWARD : ORDER_STAY;
	if (order.course != COURSE_AWAY)
		return ORDER_STAY;
	if (dice < order.home_share)
		return ORDER_TRY_HERE;
	if (order.needs_safe_trials && !is_safe)
		return ORDER_FORWARD;
	return order_take_grant(orders, order) ? ORDER_TRY_HERE : ORDER_FORWARD;
}
