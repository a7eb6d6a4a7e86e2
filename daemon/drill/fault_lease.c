/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_lease: the effect is a function of time, not a sum of steps, so nothing must be undone.
 */
#include "daemon/drill/fault_lease.h"

#include "cluster/identity/pb_decode.h"
#include "core/base/obj.h"

enum { MAX_LATENCY_MS = 60000 };

const char *fault_kind_name(enum fault_kind kind)
{
	static const char *const names[N_FAULT_KINDS] = {
		"drain",    "stop",    "kill",           "blackhole",     "partition",
		"brownout", "origins", "port-blackhole", "origin-errors", "origin-hang"
	};

	MUST(kind < N_FAULT_KINDS);
	return names[kind];
}

bool fault_dose_is_for(const struct fault_dose *dose, const char *service)
{
	return !dose->service[0] || strcmp(dose->service, service) == 0;
}

uint32_t fault_dose_capacity_rps(const struct fault_dose *dose, uint32_t rps)
{
	uint32_t left_rps = (uint32_t)((uint64_t)rps * (100 - dose->capacity_cut_pct) / 100);

	return rps && !left_rps ? 1 : left_rps;
}

/* A missing number is 0. */
static bool read_number(const char *text, uint32_t max, uint32_t *ret_number)
{
	uint64_t number = 0;
	bool is_read = !text || span_to_u64(span_str(text), max, &number);

	*ret_number = (uint32_t)number;
	return is_read;
}

static bool read_text(const char *text, char *ret_text, size_t size)
{
	return !text || door_read_text(door_lend(span_str(text)), ret_text, size);
}

static const char *read_partition(fault_word_fn word, const void *arg, struct cluster_cut *cut)
{
	const char *direction = word(arg, "direction");
	bool is_both = !direction || strcmp(direction, "both") == 0;

	cut->is_deaf = is_both || strcmp(direction, "in") == 0;
	cut->is_mute = is_both || strcmp(direction, "out") == 0;
	if (!cut->is_deaf && !cut->is_mute)
		return "direction: expected both, in or out";
	if (!read_text(word(arg, "regions"), cut->regions, sizeof(cut->regions)) ||
	    !cut->regions[0])
		return "regions: expected a comma-separated list of the regions to isolate this "
		       "member from";
	return NULL;
}

static const char *read_brownout(fault_word_fn word, const void *arg, struct fault_dose *dose)
{
	if (!read_number(word(arg, "latency_ms"), MAX_LATENCY_MS, &dose->latency_ms))
		return "latency_ms: expected 0 to 60000";
	if (!read_number(word(arg, "error_pct"), 100, &dose->error_pct))
		return "error_pct: expected 0 to 100";
	if (!read_number(word(arg, "capacity_cut_pct"), 100, &dose->capacity_cut_pct))
		return "capacity_cut_pct: expected 0 to 100";
	if (!dose->latency_ms && !dose->error_pct && !dose->capacity_cut_pct)
		return "a brownout needs latency_ms, error_pct or capacity_cut_pct";
	return NULL;
}

static const char *read_dose(fault_word_fn word, const void *arg, struct fault_order *order)
{
	struct fault_dose *dose = &order->dose;

	if (!read_text(word(arg, "service"), dose->service, sizeof(dose->service)))
		return "service: expected the name of a service";
	if (order->kind == FAULT_BROWNOUT)
		return read_brownout(word, arg, dose);
	dose->origins_fault = order->kind;
	if (!read_number(word(arg, "share_pct"), 100, &dose->origins_pct) || !dose->origins_pct)
		return "share_pct: expected the share of the origins that fail, 1 to 100";
	return dose->service[0] ? NULL : "service: expected the service whose origins fail";
}

const char *fault_order_read(fault_word_fn word, const void *arg, struct fault_order *ret_order)
{
	struct fault_order *order = memset(ret_order, 0, sizeof(*ret_order));
	const char *kind = word(arg, "fault");
	uint32_t real;

	while (kind && order->kind < N_FAULT_KINDS &&
	       strcmp(kind, fault_kind_name(order->kind)) != 0)
		order->kind++;
	if (!kind || order->kind == N_FAULT_KINDS)
		return "fault: expected drain, stop, kill, blackhole, partition, brownout, "
		       "origins, port-blackhole, origin-errors or origin-hang";
	if (!read_number(word(arg, "for_ms"), DRILL_MAX_MS, &order->for_ms))
		return "for_ms: expected 0 to 86400000 (one day)";
	if (!read_number(word(arg, "ramp_ms"), order->for_ms ? order->for_ms : DRILL_MAX_MS,
			 &order->ramp_ms))
		return "ramp_ms: expected no more than for_ms";
	if (!read_number(word(arg, "real"), 1, &real) || (real && order->kind != FAULT_KILL))
		return "real: expected 0 or 1, and 1 only with fault=kill";
	order->is_real = real;
	if (fault_kind_has_dose(order->kind))
		return read_dose(word, arg, order);
	return order->kind == FAULT_PARTITION ? read_partition(word, arg, &order->cut) : NULL;
}

struct fault fault_of(const struct fault_order *order, mono_t now)
{
	return (struct fault){ .order = *order,
			       .ordered_at = now,
			       .leased_until = mono_add_ms(now, DRILL_LEASE_MS) };
}

/* The lease counts from the poll, so a delayed response does not lengthen it. */
void fault_renew(struct fault *fault, mono_t asked_at, int64_t lease_ms, mono_t now)
{
	if (fault_why_over(fault, now))
		return;
	fault->is_confirmed = true;
	fault->leased_until = mono_add_ms(asked_at, MIN(lease_ms, (int64_t)DRILL_LEASE_MS));
}

const char *fault_why_over(const struct fault *fault, mono_t now)
{
	if (mono_diff_ms(now, fault->ordered_at) >= fault->order.for_ms)
		return "its duration has ended";
	return mono_before(now, fault->leased_until) ? NULL : "its lease was not renewed";
}

static struct fault_effect dosed(struct fault_dose dose, uint32_t pct)
{
	dose.latency_ms = dose.latency_ms * pct / 100;
	dose.error_pct = dose.error_pct * pct / 100;
	dose.capacity_cut_pct = dose.capacity_cut_pct * pct / 100;
	dose.origins_pct = dose.origins_pct * pct / 100;
	return (struct fault_effect){ .strength_pct = pct, .dose = dose };
}

static enum sock_parking parking_of(const struct fault *fault, int64_t since_ms)
{
	enum fault_kind kind = fault->order.kind;

	if (kind == FAULT_STOP && since_ms >= fault->order.notice_ms)
		return since_ms < fault->order.notice_ms + FAULT_LAST_WORDS_MS ? SOCK_REFUSES
									       : SOCK_IS_DEAD;
	if (kind == FAULT_BLACKHOLE)
		return SOCK_IS_DEAF;
	if (kind == FAULT_PORT_BLACKHOLE)
		return SOCK_BLACKHOLES_CLIENTS;
	return kind == FAULT_KILL ? SOCK_IS_DEAD : SOCK_SERVES;
}

struct fault_effect fault_effect(const struct fault *fault, mono_t now)
{
	const struct fault_order *order = &fault->order;
	int64_t age_ms = mono_diff_ms(now, fault->ordered_at);
	bool ramps = age_ms < order->ramp_ms;
	struct fault_effect effect = { 0 };

	if (!fault->is_confirmed || fault_why_over(fault, now))
		return effect;
	if (fault_kind_has_dose(order->kind))
		return dosed(order->dose, ramps ? (uint32_t)(100 * age_ms / order->ramp_ms) : 100);
	if (ramps)
		return effect;
	effect.strength_pct = 100;
	effect.drains = order->kind == FAULT_DRAIN || order->kind == FAULT_STOP;
	effect.dies = order->is_real;
	effect.parking = parking_of(fault, age_ms - order->ramp_ms);
	effect.cut = order->cut;
	if (effect.parking != SOCK_SERVES && effect.parking != SOCK_BLACKHOLES_CLIENTS)
		effect.cut = (struct cluster_cut){ .is_deaf = true,
						   .is_mute = true,
						   .hangs_up = effect.parking != SOCK_IS_DEAF };
	return effect;
}
