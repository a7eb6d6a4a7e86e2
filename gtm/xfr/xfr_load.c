/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_load: the new version is written beside the zone file and replaces it only if it loads,
 * because a restart serves that file.
 */
#include "gtm/xfr/xfr_load.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/format_version.h"
#include "gtm/zone/ixfr_apply.h"
#include "gtm/zone/zone_load.h"

enum { MAX_ERRORS_BYTES = 4096, FILE_MODE = 0644 };

/* Replaces the IXFR changes in `text` with the patched contents of the zone file. */
static int change_file(const char *path, struct buf *text, struct buf *errors)
{
	struct buf ours, next;

	buf_init(&ours, text->max_bytes);
	buf_init(&next, text->max_bytes);
	int r = small_file_read(path, &ours);
	if (r == 0)
		r = zone_patch(buf_span(&ours), buf_span(text), &next);
	if (r == ZONE_PATCH_OTHER) {
		buf_add_str(errors, "the IXFR changes do not apply to the local copy of the zone");
		r = err_new(-EINVAL);
	}
	if (r == 0) {
		const struct buf changes = *text;
		*text = next;
		next = changes;
	}
	buf_fini(&ours);
	buf_fini(&next);
	return err_pass(r);
}

static int keep(struct arrival *arrival)
{
	const char *file = arrival->conf->file;
	char path[SMALL_FILE_PATH_MAX];
	const struct zone_source source = { .path = path,
					    .origin = arrival->conf->name,
					    .stop = arrival->ending };
	int r = format_check(&format_plain, file);

	if (r < 0)
		return err_pass(r);
	if (snprintf(path, sizeof(path), "%s.pulled", file) >= (int)sizeof(path))
		return err_new(-ENAMETOOLONG);
	if (arrival->outcome == PULL_CHANGES)
		r = change_file(file, &arrival->text, &arrival->errors);
	if (r == 0)
		r = small_file_write_soon(path, buf_span(&arrival->text), FILE_MODE);
	buf_fini(&arrival->text);
	if (r == 0)
		r = zone_load(&source, &arrival->errors, &arrival->zone);
	if (r == 0 && rename(path, file) < 0) {
		r = err_new(-errno);
		zone_free(TAKE(arrival->zone));
	}
	return err_pass(r);
}

static void run(struct errand *errand)
{
	struct arrival *arrival = CONTAINER_OF(errand, struct arrival, errand);

	arrival->r = keep(arrival);
}

int arrival_new(struct gtm_plan *plan, const struct transfer_rule *rule,
		const struct pull_result *result, struct arrival **ret_arrival)
{
	struct arrival *arrival = calloc(1, sizeof(*arrival));

	if (!arrival)
		return err_new(-ENOMEM);
	arrival->errand.run = run;
	arrival->plan = gtm_plan_ref(plan);
	arrival->rule = rule;
	arrival->conf = &plan->gtm->dns.zones[rule->zone_index];
	arrival->outcome = result->outcome;
	arrival->text = *result->text;
	buf_init(result->text, 0);
	buf_init(&arrival->errors, MAX_ERRORS_BYTES);
	*ret_arrival = arrival;
	return 0;
}

void arrival_free(struct arrival *arrival)
{
	zone_free(arrival->zone);
	gtm_plan_unref(arrival->plan);
	buf_fini(&arrival->text);
	buf_fini(&arrival->errors);
	free(arrival);
}
