/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_priv: what rpc_client.c (those that we make) and rpc_server.c (those that we get, or pass on)
 * share.
 */
#pragma once

#include "cluster/codec/rpc_codec.h"
#include "cluster/identity/certificate.h"
#include "cluster/rpc/rpc_client.h"

#define CALLS_KIND OBJ_KIND('c', 'a', 'l', 'l')

enum { CALLS_MAX_DEBTORS = 16 };

struct calls {
	uint32_t kind;
	struct calls_setup home; /* admin NULL: it is closed */
	struct certificate
		self; /* for calls to ourselves: name, region and role; the id is zeros */
	LIST_HEAD(, call) waiting;
	size_t n_waiting;
	uint64_t next_number;
	mono_t owed_until; /* the time that others' calls have taken, paid off */
	struct debtor {
		struct member_id id;
		mono_t owed_until;    /* likewise, of all his letters */
	} debtors[CALLS_MAX_DEBTORS]; /* who have taken the most */
};

bool calls_mean_us(const struct calls *calls, const char *at);
/* As call_start(), on somebody's behalf: fn runs for certain, at the latest in calls_hang_up(). */
int call_pass_on(struct calls *calls, const struct call_request *request,
		 const struct admin_caller *caller, call_fn fn, void *arg);
void calls_hang_up(void *calls); /* the admin is being closed */
void calls_take_answer(struct calls *calls, const struct member_id *from,
		       const struct call_message *answer);

bool calls_relay(struct admin_request *request, const char *at, void *calls);
