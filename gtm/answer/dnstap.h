/* SPDX-License-Identifier: Apache-2.0
 *
 * dnstap: queries and answers as they were, for whoever listens at a socket (https://dnstap.info).
 * A thread of libfstrm's does the sending; what it cannot keep up with is lost, and nobody waits.
 * Any thread.
 */
#pragma once

#include "core/base/addr.h"

enum dnstap_what { DNSTAP_QUERIES = 1, DNSTAP_ANSWERS = 2 };
enum dnstap_way { DNSTAP_UDP, DNSTAP_TCP, DNSTAP_TLS };

struct dnstap_conf {
	bool set;
	struct addr listener; /* a unix socket, or an address over TCP; it may come and go */
	int what;             /* both: their sum */
	uint32_t one_in;      /* so many queries is told of */
	const char *identity; /* NULL: none */
};

struct dnstap;

/* Errors: -ENOMEM. */
int dnstap_new(const struct dnstap_conf *conf, struct dnstap **ret_tap);
/* Does not wait for what is still to be sent. NULL is fine. */
void dnstap_free(struct dnstap *tap);
/* At the end of the process: for so long, and no longer than is needed. */
void dnstap_wait_for_ends(int64_t max_ms);
/* Copies. False: it was wanted, and is lost. */
bool dnstap_tell(struct dnstap *tap, const struct addr *from, enum dnstap_way way,
		 struct span query, struct span answer);
