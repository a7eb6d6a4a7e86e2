/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/xfr/xfr_load.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "gtm/conf/transfers_conf.h"
#include "gtm/zone/ixfr_apply.h"
#include "gtm/zone/zone_file_parse.h"

enum { MAX_ERRORS_BYTES = 4096 };

static const struct state_file pulled_file = { &format_plain, .mode = 0644, .no_sync = true,
					       .no_retry = true };

/* Replaces the IXFR changes in `text` with the patched contents of the zone file. */
static int patch_zone_text(const char *path, struct buf *text, struct buf *errors)
{
	struct buf local, next;

	buf_init(&local, text->max_bytes);
	buf_init(&next, text->max_bytes);
	int r = small_file_read(path, &local);
	if (r == 0)
		r = ixfr_apply(buf_span(&local), buf_span(text), &next);
	if (r == IXFR_MISMATCH) {
		buf_add_str(errors, "the IXFR changes do not apply to the local copy of the zone");
		r = err_new(-EINVAL);
	}
	if (r == 0) {
		const struct buf changes = *text;
		*text = next;
		next = changes;
	}
	buf_fini(&local);
	buf_fini(&next);
	return err_pass(r);
}

/* A restart serves the zone file, so the new version replaces it only after it has loaded. */
static int save_and_load_zone(struct xfr_load *load)
{
	const char *file = load->conf->file;
	char path[SMALL_FILE_PATH_MAX];
	const struct zone_source source = { .path = path,
					    .origin = load->conf->name,
					    .stop = load->ending };
	int r = format_check(&format_plain, file);

	if (r < 0)
		return err_pass(r);
	if (snprintf(path, sizeof(path), "%s.pulled", file) >= (int)sizeof(path))
		return err_new(-ENAMETOOLONG);
	if (load->outcome == XFR_IN_DIFF)
		r = patch_zone_text(file, &load->text, &load->errors);
	if (r == 0)
		r = state_file_save(&pulled_file, path, buf_span(&load->text));
	buf_fini(&load->text);
	if (r == 0)
		r = transferred_zone_load(load->config->gtm, load->rule->zone_index, &source,
					  &load->errors, &load->zone);
	if (r == 0)
		r = gtm_transfers_make_static(
			&(struct static_zone_setup){ .gtm = load->config->gtm, .conf = load->conf },
			&load->errors, load->zone);
	if (r < 0)
		return err_pass(r);
	if (!state_dir_is_owned()) /* a binary upgrade has ended meanwhile */
		r = err_new(-STATE_ENOT_OWNER);
	else if (rename(path, file) < 0)
		r = err_new(-errno);
	if (r < 0)
		zone_free(TAKE(load->zone));
	return err_pass(r);
}

static void run_xfr_load(struct job *job)
{
	struct xfr_load *load = CONTAINER_OF(job, struct xfr_load, job);

	load->r = save_and_load_zone(load);
}

int xfr_load_new(struct gtm_config *config, const struct xfr_rule *rule,
		 const struct xfr_in_result *result, struct xfr_load **ret_load)
{
	struct xfr_load *load = calloc(1, sizeof(*load));

	if (!load)
		return err_new(-ENOMEM);
	load->job.run = run_xfr_load;
	load->config = gtm_config_ref(config);
	load->rule = rule;
	load->conf = &config->gtm->dns.zones[rule->zone_index];
	load->outcome = result->outcome;
	load->text = *result->text;
	buf_init(result->text, 0);
	buf_init(&load->errors, MAX_ERRORS_BYTES);
	*ret_load = load;
	return 0;
}

void xfr_load_free(struct xfr_load *load)
{
	zone_free(load->zone);
	gtm_config_unref(load->config);
	buf_fini(&load->text);
	buf_fini(&load->errors);
	free(load);
}
