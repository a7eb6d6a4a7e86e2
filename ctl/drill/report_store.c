/* SPDX-License-Identifier: Apache-2.0
 *
 * report_store: other files in the directory are ignored.
 */
#include "ctl/drill/report_store.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/state/state_file.h"
#include "ctl/drill/report_html.h"
#include "ctl/drill/report_json.h"

enum { MAX_EARLIER = 8 };

int report_store_prepare(const char *dir)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = dir[0] ? small_file_path(dir, "", path) : err_new(-ENOENT);

	if (r == 0)
		r = make_parent_dirs(path, 0, 0777);
	if (r < 0)
		return err_pass(r);
	return access(path, W_OK | X_OK) < 0 ? err_new(-errno) : 0;
}

static uint64_t file_version(struct span start)
{
	return format_number_in_json(start, "report");
}

static const struct format report_format = { file_version, REPORT_MAX_BYTES };
static const struct state_file report_file = { .format = &report_format, .mode = 0644 };

json_t *report_store_read(const char *path)
{
	CLEANUP(buf_fini) struct buf text;
	char error[160];

	buf_init(&text, REPORT_MAX_BYTES);
	if (small_file_check_regular(path) < 0 || state_file_load(&report_file, path, &text) < 0)
		return NULL;
	CLEANUP(json_drop)
	json_t *report = json_from(buf_span(&text), REPORT_MAX_BYTES, error, sizeof(error));
	return number_at(report, "report") == REPORT_VERSION ? TAKE(report) : NULL;
}

static bool report_name_matches(const char *file, const char *which)
{
	struct span rest = span_str(file), part;

	if (!span_ends(rest, SPAN_LIT(".json")))
		return false;
	while (which && span_cut(&rest, '.', &part)) {
		if (rest.len > 0 && span_eq(part, span_str(which)))
			return true;
	}
	return !which;
}

static json_t *read_newest_reports(const char *dir, const char *which, size_t max)
{
	json_t *reports = json_array();
	struct dirent **files = NULL;
	char path[SMALL_FILE_PATH_MAX];

	for (int i = scandir(dir, &files, NULL, alphasort) - 1; i >= 0; i--) {
		if (json_array_size(reports) < max &&
		    report_name_matches(files[i]->d_name, which) &&
		    small_file_path(dir, files[i]->d_name, path) == 0)
			json_array_append_new(reports, report_store_read(path));
		free(files[i]);
	}
	free(files);
	return reports;
}

json_t *report_store_find(const char *dir, const char *which)
{
	CLEANUP(json_drop) json_t *reports = read_newest_reports(dir, which, 1);

	return json_incref(json_array_get(reports, 0));
}

static int write_report_file(const char *dir, const json_t *report, const char *suffix,
			     void (*compose)(struct buf *, const json_t *), char *ret_path)
{
	const time_t began_s = number_at(report, "began_at_ms") / MS_PER_S;
	CLEANUP(buf_fini) struct buf name, text;
	char date[32];

	buf_init(&name, NAME_MAX);
	buf_init(&text, REPORT_MAX_BYTES);
	strftime(date, sizeof(date), "%Y%m%d-%H%M%S", gmtime_r(&began_s, &(struct tm){ 0 }));
	buf_printf(&name, "%s.%s.", date, string_at(report, "name"));
	buf_add_percent(&name, span_str(string_at(report, "id")));
	buf_add_str(&name, suffix);
	compose(&text, report);
	if (text.failed || !buf_text(&name))
		return err_new(-ENOMEM);
	int r = small_file_path(dir, buf_text(&name), ret_path);
	return err_pass(r < 0 ? r : state_file_save(&report_file, ret_path, buf_span(&text)));
}

int report_store_put(const char *dir, json_t *report)
{
	CLEANUP(json_drop)
	json_t *runs = read_newest_reports(dir, string_at(report, "name"), MAX_EARLIER);
	json_t *earlier = json_array();
	char path[SMALL_FILE_PATH_MAX];

	JSON_EACH (run, runs)
		json_array_append_new(earlier, report_summary(run));
	json_object_set_new(report, "earlier", earlier);
	int r = write_report_file(dir, report, ".html", report_html_write, path);
	if (r < 0)
		return err_pass(r);
	json_set_span(report, "page", span_str(path));
	return err_pass(write_report_file(dir, report, ".json", report_add_json, path));
}
