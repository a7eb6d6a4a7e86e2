/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <grp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "core/base/obj.h"
#include "core/process/privileges.h"
#include "tests/unit/core/process/apart.h"
#include "tests/unit/skip.h"

static int become(const char *name)
{
	struct process_user user;
	int r = privileges_user_find(name, &user);

	return r < 0 ? r : privileges_drop(&user);
}

static bool can_bind_port_1(void)
{
	struct sockaddr_in addr = { .sin_family = AF_INET,
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
				    .sin_port = htons(1) };
	CLEANUP(fd_drop) int fd = socket(AF_INET, SOCK_STREAM, 0);

	return bind(fd, (const struct sockaddr *)&addr, sizeof(addr)) == 0;
}

static int nobody_for_good(void)
{
	bool could_bind = can_bind_port_1();

	if (become("nobody") != 0)
		return 1;
	if (geteuid() == 0 || getuid() == 0 || getegid() == 0 || setuid(0) == 0)
		return 2;
	if (prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) != 1)
		return 3;
	if (can_bind_port_1() != could_bind)
		return 4;
	return become("nobody") == 0 ? 0 : 5; /* already that user */
}

static int nobody_with_his_groups_alone(void)
{
	const gid_t ours[] = { 0, 4, 12345 };
	gid_t groups[32];
	struct process_user user;

	if (setgroups(ARRAY_LEN(ours), ours) != 0 || privileges_user_find("nobody", &user) != 0 ||
	    privileges_drop(&user) != 0)
		return 1;
	int n = getgroups(ARRAY_LEN(groups), groups);
	return n == 1 && groups[0] == user.gid ? 0 : 2;
}

static int root_again(void)
{
	if (become("nobody") != 0)
		return 1;
	return become("root") == -EPERM ? 0 : 2;
}

static int nobody_known(void)
{
	return become("no-such-user-here") == -ENOENT ? 0 : 1;
}

static int who_we_are(void)
{
	uid_t before = geteuid();

	if (become(NULL) != 0 || geteuid() != before)
		return 1;
	return prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == 1 ? 0 : 2;
}

static void root_is_dropped_for_good_but_low_ports_stay(void **state)
{
	(void)state;
	if (geteuid() != 0)
		SKIP_BECAUSE("needs root to drop privileges");
	assert_int_equal(run_apart(nobody_for_good), 0);
	assert_int_equal(run_apart(root_again), 0);
}

static void groups_of_root_are_dropped_too(void **state)
{
	(void)state;
	if (geteuid() != 0)
		SKIP_BECAUSE("needs root to drop privileges");
	assert_int_equal(run_apart(nobody_with_his_groups_alone), 0);
}

static void unknown_user_is_an_error(void **state)
{
	(void)state;
	assert_int_equal(run_apart(nobody_known), 0);
}

static void without_a_user_only_new_privileges_are_given_up(void **state)
{
	(void)state;
	assert_int_equal(run_apart(who_we_are), 0);
}

static bool cores_are(bool allowed)
{
	struct rlimit limit;

	return getrlimit(RLIMIT_CORE, &limit) == 0 && prctl(PR_GET_DUMPABLE) == allowed &&
	       limit.rlim_cur == (allowed ? limit.rlim_max : 0);
}

static int cores(void)
{
	privileges_set_core_dumps(false);
	if (!cores_are(false))
		return 1;
	privileges_set_core_dumps(true);
	return cores_are(true) ? 0 : 2;
}

static void core_dumps_can_be_had_back(void **state)
{
	(void)state;
	assert_int_equal(run_apart(cores), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(root_is_dropped_for_good_but_low_ports_stay),
		cmocka_unit_test(groups_of_root_are_dropped_too),
		cmocka_unit_test(unknown_user_is_an_error),
		cmocka_unit_test(without_a_user_only_new_privileges_are_given_up),
		cmocka_unit_test(core_dumps_can_be_had_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
