/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_lease: the effect is a function of time, not a sum of steps, so nothing must be
 * undone.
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

bool fault_level_is_for(const struct fault_level *level, const char *service)
{
	return !level->service[0] || strcmp(level->service, service) == 0;
}

uint32_t fault_level_capacity_rps(const struct fault_level *level, uint32_t rps)
{
	uint32_t left_rps = (uint32_t)((uint64_t)rps * (100 - level->capacity_cut_pct) / 100);

	return rps && !left_rps ? 1 : left_rps;
}

/* A missing number is 0. */
static bool read_fault_number(const char *text, uint32_t max, uint32_t *ret_number)
{
	uint64_t number = 0;
	bool is_read = !text || span_to_u64(span_str(text), max, &number);

	*ret_number = (uint32_t)number;
	return is_read;
}

static bool read_fault_text(const char *text, char *ret_text, size_t size)
{
	return !text || pb_read_text(pb_borrow(span_str(text)), ret_text, size);
}

static const char *read_partition(fault_param_fn param, const void *arg,
				  struct cluster_partition *cut)
{
	const char *direction = param(arg, "direction");
	bool is_both = !direction || strcmp(direction, "both") == 0;

	cut->drops_inbound = is_both || strcmp(direction, "in") == 0;
	cut->drops_outbound = is_both || strcmp(direction, "out") == 0;
	if (!cut->drops_inbound && !cut->drops_outbound)
		return "direction: expected both, in or out";
	if (!read_fault_text(param(arg, "regions"), cut->regions, sizeof(cut->regions)) ||
	    !cut->regions[0])
		return "regions: expected a comma-separated list of the regions to isolate this "
		       "member from";
	return NULL;
}

static const char *read_brownout(fault_param_fn param, const void *arg, struct fault_level *level)
{
	if (!read_fault_number(param(arg, "latency_ms"), MAX_LATENCY_MS, &level->latency_ms))
		return "latency_ms: expected 0 to 60000";
	if (!read_fault_number(param(arg, "error_pct"), 100, &level->error_pct))
		return "error_pct: expected 0 to 100";
	if (!read_fault_number(param(arg, "capacity_cut_pct"), 100, &level->capacity_cut_pct))
		return "capacity_cut_pct: expected 0 to 100";
	if (!level->latency_ms && !level->error_pct && !level->capacity_cut_pct)
		return "a brownout needs latency_ms, error_pct or capacity_cut_pct";
	return NULL;
}

static const char *read_fault_level(fault_param_fn param, const void *arg, struct fault_spec *spec)
{
	struct fault_level *level = &spec->level;

	if (!read_fault_text(param(arg, "service"), level->service, sizeof(level->service)))
		return "service: expected the name of a service";
	if (spec->kind == FAULT_BROWNOUT)
		return read_brownout(param, arg, level);
	level->origins_fault = spec->kind;
	if (!read_fault_number(param(arg, "share_pct"), 100, &level->origins_pct) ||
	    !level->origins_pct)
		return "share_pct: expected the share of the origins that fail, 1 to 100";
	return level->service[0] ? NULL : "service: expected the service whose origins fail";
}

const char *fault_spec_parse(fault_param_fn param, const void *arg, struct fault_spec *ret_spec)
{
	struct fault_spec *spec = memset(ret_spec, 0, sizeof(*ret_spec));
	const char *kind = param(arg, "fault");
	uint32_t real;

	while (kind && spec->kind < N_FAULT_KINDS && strcmp(kind, fault_kind_name(spec->kind)) != 0)
		spec->kind++;
	if (!kind || spec->kind == N_FAULT_KINDS)
		return "fault: expected drain, stop, kill, blackhole, partition, brownout, "
		       "origins, port-blackhole, origin-errors or origin-hang";
	if (!read_fault_number(param(arg, "for_ms"), DRILL_MAX_MS, &spec->for_ms))
		return "for_ms: expected 0 to 86400000 (one day)";
	if (!read_fault_number(param(arg, "ramp_ms"), spec->for_ms ? spec->for_ms : DRILL_MAX_MS,
			       &spec->ramp_ms))
		return "ramp_ms: expected no more than for_ms";
	if (!read_fault_number(param(arg, "real"), 1, &real) || (real && spec->kind != FAULT_KILL))
		return "real: expected 0 or 1, and 1 only with fault=kill";
	spec->is_real = real;
	if (fault_kind_has_level(spec->kind))
		return read_fault_level(param, arg, spec);
	return spec->kind == FAULT_PARTITION ? read_partition(param, arg, &spec->cut) : NULL;
}

struct fault fault_init(const struct fault_spec *spec, mono_t now)
{
	return (struct fault){ .spec = *spec,
			       .accepted_at = now,
			       .leased_until = mono_add_ms(now, DRILL_LEASE_MS) };
}

/* The lease counts from the poll, so a delayed response does not lengthen it. */
void fault_renew(struct fault *fault, mono_t polled_at, int64_t lease_ms, mono_t now)
{
	if (fault_why_over(fault, now))
		return;
	fault->is_confirmed = true;
	fault->leased_until = mono_add_ms(polled_at, MIN(lease_ms, (int64_t)DRILL_LEASE_MS));
}

const char *fault_why_over(const struct fault *fault, mono_t now)
{
	if (mono_diff_ms(now, fault->accepted_at) >= fault->spec.for_ms)
		return "its duration has ended";
	return mono_before(now, fault->leased_until) ? NULL : "its lease was not renewed";
}

static struct fault_effect scaled_effect(struct fault_level level, uint32_t pct)
{
	level.latency_ms = level.latency_ms * pct / 100;
	level.error_pct = level.error_pct * pct / 100;
	level.capacity_cut_pct = level.capacity_cut_pct * pct / 100;
	level.origins_pct = level.origins_pct * pct / 100;
	return (struct fault_effect){ .strength_pct = pct, .level = level };
}

static enum sock_fault sock_fault_of(const struct fault *fault, int64_t since_ms)
{
	enum fault_kind kind = fault->spec.kind;

	if (kind == FAULT_STOP && since_ms >= fault->spec.notice_ms)
		return since_ms < fault->spec.notice_ms + FAULT_STOP_GRACE_MS ? SOCK_FAULT_REFUSE
									      : SOCK_FAULT_DOWN;
	if (kind == FAULT_BLACKHOLE)
		return SOCK_FAULT_BLACKHOLE;
	if (kind == FAULT_PORT_BLACKHOLE)
		return SOCK_FAULT_BLACKHOLE_CLIENTS;
	return kind == FAULT_KILL ? SOCK_FAULT_DOWN : SOCK_FAULT_NONE;
}

struct fault_effect fault_effect(const struct fault *fault, mono_t now)
{
	const struct fault_spec *spec = &fault->spec;
	int64_t age_ms = mono_diff_ms(now, fault->accepted_at);
	bool ramps = age_ms < spec->ramp_ms;
	struct fault_effect effect = { 0 };

	if (!fault->is_confirmed || fault_why_over(fault, now))
		return effect;
	if (fault_kind_has_level(spec->kind))
		return scaled_effect(spec->level,
				     ramps ? (uint32_t)(100 * age_ms / spec->ramp_ms) : 100);
	if (ramps)
		return effect;
	effect.strength_pct = 100;
	effect.drains = spec->kind == FAULT_DRAIN || spec->kind == FAULT_STOP;
	effect.dies = spec->is_real;
	effect.sock_fault = sock_fault_of(fault, age_ms - spec->ramp_ms);
	effect.cut = spec->cut;
	if (effect.sock_fault != SOCK_FAULT_NONE &&
	    effect.sock_fault != SOCK_FAULT_BLACKHOLE_CLIENTS)
		effect.cut = (struct cluster_partition){ .drops_inbound = true,
							 .drops_outbound = true,
							 .closes_tcp = effect.sock_fault !=
								       SOCK_FAULT_BLACKHOLE };
	return effect;
}
