/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/cpu_count: CPU quotas in directory trees like those of cgroup v1 and v2.
 */
#include "tests/unit/cluster/fixture.h"

#include <sys/stat.h>

#include "core/base/cpu_count.h"
#include "core/base/obj.h"

struct quota_case {
	const char *membership;
	const char *files[4][2]; /* name and content */
	size_t n_cpus;
};

static const struct quota_case cases[] = {
	{ "0::/\n", { { "cpu.max", "200000 100000\n" } }, 2 },
	{ "0::/\n", { { "cpu.max", "250000 100000\n" } }, 3 },
	{ "0::/\n", { { "cpu.max", "10000 100000\n" } }, 1 },
	{ "0::/\n", { { "cpu.max", "max 100000\n" } }, SIZE_MAX },
	{ "0::/\n", { { "cpu.max", "100000 0\n" } }, SIZE_MAX },
	{ "0::/a/b\n", { { NULL } }, SIZE_MAX },
	{ "0::/a/b\n",
	  { { "a/b/cpu.max", "400000 100000\n" }, { "a/cpu.max", "max 100000\n" } },
	  4 },
	{ "0::/a/b\n",
	  { { "a/b/cpu.max", "400000 100000\n" }, { "a/cpu.max", "3000 1000\n" } },
	  3 },
	{ "0::/a\n", { { "a/b/cpu.max", "100000 100000\n" } }, SIZE_MAX },
	/* A container that has its own cgroup mounted, and sees the host's path. */
	{ "3:cpuset:/\n2:cpu,cpuacct:/docker/1\n0::/\n",
	  { { "cpu/cpu.cfs_quota_us", "150000\n" }, { "cpu/cpu.cfs_period_us", "100000\n" } },
	  2 },
	{ "2:cpu:/\n",
	  { { "cpu/cpu.cfs_quota_us", "-1\n" }, { "cpu/cpu.cfs_period_us", "100000\n" } },
	  SIZE_MAX },
	{ "2:cpuset:/\n",
	  { { "cpu/cpu.cfs_quota_us", "1000\n" }, { "cpu/cpu.cfs_period_us", "1000\n" } },
	  SIZE_MAX },
};

static void lowest_quota_is_rounded_up(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		static const char *const directories[] = { "a", "a/b", "cpu" };
		const struct quota_case *it = &cases[i];
		char *mount = fixture_folder();

		for (size_t j = 0; j < ARRAY_LEN(directories); j++)
			assert_int_equal(mkdir(fixture_path(mount, directories[j]), 0700), 0);
		for (size_t j = 0; it->files[j][0]; j++)
			fixture_write(mount, it->files[j][0], it->files[j][1]);
		fixture_write(mount, "membership", it->membership);
		assert_int_equal(cpu_count_of_cgroup(fixture_path(mount, "membership"), mount),
				 it->n_cpus);
		fixture_folder_free(mount);
	}
}

static void no_cgroups_mean_no_quota(void **state)
{
	(void)state;
	assert_int_equal(cpu_count_of_cgroup("/nonexistent", "/nonexistent"), SIZE_MAX);
	assert_in_range(cpu_count(), 1, sysconf(_SC_NPROCESSORS_CONF));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lowest_quota_is_rounded_up),
		cmocka_unit_test(no_cgroups_mean_no_quota),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
