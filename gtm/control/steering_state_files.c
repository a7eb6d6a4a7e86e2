/* SPDX-License-Identifier: Apache-2.0
 *
 * steering_state_files: an override is on disk before the operator gets a response. The planner's
 * parts include the time at which they were encoded, so their changes are detected here.
 */
#include "gtm/control/steering_state_files.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/state/saved_state.h"
#include "gtm/steer/steer_clock.h"

enum { WRITE_MS = 5 * 60 * 1000, ADMISSION_MS = 5000 };

static struct {
	struct loop *loop;
	struct gtm_config *const *config;
	struct planner *const *planner;
	uint64_t overrides_revision, admission_hash; /* last saved */
	mono_t admission_at;                         /* the next comparison */
	enum saved_part parts[N_SAVED_PARTS];        /* the encoder's arguments */
} steering;

static bool encode_steering_part(void *part, struct buf *out)
{
	if (!(*steering.config)->steering.conf.n_names)
		return false;
	out->failed |= planner_save(*steering.planner, *(const enum saved_part *)part,
				    steer_clock_read(steering.loop), out) < 0;
	return true;
}

static int decode_steering_part(void *part, struct span bytes)
{
	(void)part;
	if (!(*steering.config)->steering.conf.n_names)
		return 0;
	return planner_load(*steering.planner, bytes, steer_clock_read(steering.loop))
		       ? 0
		       : err_new(-EBADMSG);
}

/* clang-format off */
#define STEERING_PART \
	.file = &state_plain, .max_bytes = SAVED_MAX_BYTES, .period_ms = WRITE_MS, \
	.encode = encode_steering_part, .decode = decode_steering_part, \
	.unread = { LOG_LEVEL_WARN, "steer.unread", "cannot read the steering state; it is fetched from other members" }, \
	.unsaved = { LOG_LEVEL_WARN, "steer.unsaved", "cannot save the steering state; a restart loses what no other GTM has" }
/* clang-format on */

static struct saved_state part_files[N_SAVED_PARTS] = {
	[SAVED_OVERRIDES] = { .name = "steering.orders", .merges = true, STEERING_PART },
	[SAVED_ADMISSION] = { .name = "steering.gates", STEERING_PART },
	[SAVED_LATENCY] = { .name = "steering.latency", STEERING_PART },
};

void steering_files_open(struct loop *loop, struct gtm_config *const *config,
			 struct planner *const *planner)
{
	MUST(!planner_decision(*planner));
	steering.loop = loop;
	steering.config = config;
	steering.planner = planner;
	for (enum saved_part part = 0; part < N_SAVED_PARTS; part++) {
		steering.parts[part] = part;
		(void)saved_state_open(&part_files[part], &steering.parts[part]);
	}
	steering.overrides_revision = planner_overrides(*planner)->revision;
	steering.admission_at = mono_add_ms(loop_now(loop), ADMISSION_MS);
}

void steering_files_close(void)
{
	for (size_t part = 0; part < N_SAVED_PARTS; part++)
		saved_state_close(&part_files[part]);
}

void steering_files_update(void)
{
	uint64_t revision = planner_overrides(*steering.planner)->revision;

	if (revision != steering.overrides_revision)
		(void)saved_state_commit(&part_files[SAVED_OVERRIDES]);
	steering.overrides_revision = revision;
	if (mono_before(loop_now(steering.loop), steering.admission_at))
		return;
	uint64_t hash = hash_fixed(planner_record(*steering.planner, RECORD_ADMISSION), 0);
	if (hash != steering.admission_hash)
		saved_state_changed(&part_files[SAVED_ADMISSION]);
	steering.admission_hash = hash;
	steering.admission_at = mono_add_ms(loop_now(steering.loop), ADMISSION_MS);
}

bool steering_files_lack_overrides(void)
{
	return saved_state_is_unsaved(&part_files[SAVED_OVERRIDES]);
}
