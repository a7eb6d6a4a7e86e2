/* SPDX-License-Identifier: Apache-2.0
 *
 * cpu_count: reads the cgroup CPU quota. A container may see its own cgroup mounted as the root
 * while /proc/self/cgroup has the host's path. Reading every ancestor covers that case too.
 */
#include "core/base/cpu_count.h"

#include <sched.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"

enum { MAX_FILE_BYTES = 64 << 10 };

/* A number on the first line of a file. 0: no such file, or `max` or `-1` for no limit. */
static uint64_t read_cgroup_number(const char *directory, const char *name, size_t column)
{
	CLEANUP(buf_fini) struct buf text;
	char path[SMALL_FILE_PATH_MAX];
	struct span word = SPAN_NONE;
	uint64_t number;

	buf_init(&text, MAX_FILE_BYTES);
	if (small_file_path(directory, name, path) < 0 || small_file_read(path, &text) < 0)
		return 0;
	struct span line = span_first(buf_span(&text), span_find(buf_span(&text), '\n'));

	for (size_t i = 0; i <= column; i++) {
		if (!span_cut(&line, ' ', &word))
			return 0;
	}
	return span_to_u64(word, INT64_MAX, &number) ? number : 0;
}

static size_t quota_of(const char *directory, bool is_v2)
{
	uint64_t quota = read_cgroup_number(directory, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", 0);
	uint64_t period =
		read_cgroup_number(directory, is_v2 ? "cpu.max" : "cpu.cfs_period_us", is_v2);

	return quota && period ? (quota + period - 1) / period : SIZE_MAX;
}

static size_t lowest_quota(const char *mount, struct span group, bool is_v2)
{
	char directory[SMALL_FILE_PATH_MAX];
	size_t lowest = SIZE_MAX;

	for (size_t len = 0; len <= group.len; len++) {
		if (len < group.len && group.at[len] != '/')
			continue;
		snprintf(directory, sizeof(directory), "%s%s%.*s", mount, is_v2 ? "" : "/cpu",
			 SPAN_FMT(span_first(group, len)));
		size_t quota = quota_of(directory, is_v2);

		lowest = MIN(lowest, quota);
	}
	return lowest;
}

static bool has_cpu_controller(struct span controllers)
{
	struct span name;

	while (span_cut(&controllers, ',', &name)) {
		if (span_eq(name, SPAN_LIT("cpu")))
			return true;
	}
	return false;
}

size_t cpu_count_of_cgroup(const char *membership, const char *mount)
{
	CLEANUP(buf_fini) struct buf text;
	struct span line, id, controllers;
	size_t lowest = SIZE_MAX;

	buf_init(&text, MAX_FILE_BYTES);
	if (small_file_read(membership, &text) < 0)
		return lowest;
	/* Each line is ID:CONTROLLERS:PATH. The line of cgroup v2 has no controllers. */
	for (struct span rest = buf_span(&text); span_cut(&rest, '\n', &line);) {
		if (!span_cut(&line, ':', &id) || !span_cut(&line, ':', &controllers) ||
		    (controllers.len && !has_cpu_controller(controllers)))
			continue;
		size_t quota = lowest_quota(mount, line, controllers.len == 0);

		lowest = MIN(lowest, quota);
	}
	return lowest;
}

size_t cpu_count(void)
{
	size_t quota = cpu_count_of_cgroup("/proc/self/cgroup", "/sys/fs/cgroup");
	cpu_set_t cpus;

	if (sched_getaffinity(0, sizeof(cpus), &cpus) < 0)
		return 1;
	return MIN((size_t)MAX(CPU_COUNT(&cpus), 1), quota);
}
