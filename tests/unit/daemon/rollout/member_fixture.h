/* SPDX-License-Identifier: Apache-2.0
 *
 * member_fixture: a control thread's environment, with an admin API that has no listener.
 */
#pragma once

#include "core/conf/common_conf.h"
#include "daemon/feature/feature.h"
#include "tests/unit/cluster/rollout/signer_fixture.h"
#include "tests/unit/cluster/rollout/view_fixture.h"

struct fixture_member {
	struct feature_env env;
	struct mailbox mailbox;
	struct sock_registry *socks;
	struct admin_section admin_conf;
	char *dir;
	struct view *view;
};

static inline void fixture_member_open(struct fixture_member *member, struct loop *loop)
{
	*member = (struct fixture_member){ .dir = fixture_folder() };
	member->env = (struct feature_env){ .loop = loop,
					    .mailbox = &member->mailbox,
					    .state_dir = member->dir,
					    .view = &member->view };
	assert_int_equal(mailbox_open(&member->mailbox, loop), 0);
	assert_int_equal(sock_registry_new(&member->socks), 0);
	assert_int_equal(admin_open(loop, member->socks, &member->admin_conf, &member->env.admin),
			 0);
}

static inline void fixture_member_close(struct fixture_member *member)
{
	mailbox_close(&member->mailbox);
	admin_close(member->env.admin);
	sock_registry_free(member->socks);
	view_unref(member->view);
	fixture_folder_free(member->dir);
}

#define TURN_UNTIL(loop, condition)                                                                \
	for (mono_t deadline = mono_add_ms(mono_read(), 60000); !(condition);) {                   \
		assert_true(mono_before(mono_read(), deadline));                                   \
		assert_int_equal(loop_turn(loop, 10), 0);                                          \
	}
