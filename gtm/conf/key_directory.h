/* SPDX-License-Identifier: Apache-2.0
 *
 * key_directory: the folder with the keys of a zone, looked at again and again: their times come,
 * others put keys there, and the policy of the configuration makes new ones.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/dnssec/key_rollover.h"

struct gtm_keys {
	struct dnskeys keys; /* owned; with the roles of when they were read */
	/* When they have to be looked at again, and of which time their folder was then: */
	_Atomic int64_t next_s, folder_ns;
};

struct key_policy gtm_keys_policy(const struct gtm_dnssec_conf *conf);

/* For a zone that is loaded next. `before`: those that it is served with; NULL: it is not, or
 * nobody knows. A folder without keys has its first ones, if the policy makes them, after
 * gtm_keys_begin(). Errors: -EINVAL (a line each in `errors`), -ENOMEM, -EIO. */
int gtm_keys_read(const struct gtm_zone_conf *zone, const struct gtm_keys *before, int64_t now_s,
		  struct buf *errors, struct gtm_keys *ret_keys);
void gtm_keys_fini(struct gtm_keys *keys);
/* Now the zone is served: writes its first keys. Errors: -errno, logged. */
int gtm_keys_begin(const struct gtm_zone_conf *zone, struct gtm_keys *keys);

enum gtm_keys_outcome {
	GTM_KEYS_SAME = 0,
	GTM_KEYS_CHANGED = 1, /* the zone has to be signed by *ret_keys from now on */
};
/* Takes the steps that are due. What goes wrong is logged, then all stays the same until the next
 * look. Blocks; one thread at a time. */
int gtm_keys_follow(const struct gtm_zone_conf *zone, struct gtm_keys *before, int64_t now_s,
		    struct gtm_keys *ret_keys);
/* How long until the next look; at least 1. */
int64_t gtm_keys_wait_s(const struct gtm_zone_conf *zone, const struct gtm_keys *keys,
			int64_t now_s);

enum gtm_ds_outcome {
	GTM_DS_NOTED = 0,    /* all servers of the folder go on from there */
	GTM_DS_NO_KEY = 1,   /* there is no such key that a DS could lead to */
	GTM_DS_NO_POLICY = 2 /* nobody waits for it: the keys are changed by files */
};
/* The parent zone has the DS of the key with that tag. Errors: -errno; -EWOULDBLOCK: another server
 * writes, and it can be tried again at once. */
int gtm_keys_saw_ds(const struct gtm_zone_conf *zone, uint16_t tag, int64_t now_s);
