/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_priv: the state that rpc_client.c and rpc_server.c share.
 */
#pragma once

#include "cluster/codec/rpc_codec.h"
#include "cluster/identity/certificate.h"
#include "cluster/rpc/rpc_client.h"

#define CALLS_KIND OBJ_KIND('c', 'a', 'l', 'l')

enum { CALLS_MAX_DEBTORS = 16 };

struct calls {
	uint32_t kind;
	struct calls_setup home; /* its admin is NULL once closed */
	struct certificate self; /* for local calls: name, region and role; the id is zero */
	LIST_HEAD(, call) waiting;
	size_t n_waiting;
	uint64_t next_number;
	mono_t owed_until; /* when the time spent serving calls is paid off */
	struct debtor {
		struct member_id id;
		mono_t owed_until;    /* the same, for all messages of this member */
	} debtors[CALLS_MAX_DEBTORS]; /* the members that used the most time */
};

bool calls_mean_us(const struct calls *calls, const char *at);
/* Like rpc_call_start(), for another caller. fn always runs, at the latest in rpc_on_admin_close().
 */
int call_pass_on(struct calls *calls, const struct call_request *request,
		 const struct admin_caller *caller, call_fn fn, void *arg);
void calls_hang_up(void *calls);
void calls_take_answer(struct calls *calls, const struct member_id *from,
		       const struct call_message *answer);

bool calls_relay(struct admin_request *request, const char *at, void *calls);
