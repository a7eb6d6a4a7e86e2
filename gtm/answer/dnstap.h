/* SPDX-License-Identifier: Apache-2.0
 *
 * dnstap: sends raw queries and responses to a collector (https://dnstap.info). A libfstrm thread
 * sends them; if it falls behind, messages are dropped and no caller blocks. Any thread.
 */
#pragma once

#include "core/base/addr.h"

enum dnstap_messages { DNSTAP_QUERIES = 1, DNSTAP_ANSWERS = 2 };
enum dnstap_transport { DNSTAP_UDP, DNSTAP_TCP, DNSTAP_TLS };

struct dnstap_conf {
	bool set;
	struct addr listener; /* a Unix socket or a TCP address; reconnected as needed */
	int messages;         /* a bit mask */
	uint32_t one_in;      /* the sampling ratio */
	const char *identity; /* NULL: none */
};

struct dnstap;

/* Errors: -ENOMEM. */
int dnstap_new(const struct dnstap_conf *conf, struct dnstap **ret_tap);
/* Does not wait for queued messages. NULL is fine. */
void dnstap_free(struct dnstap *tap);
/* At process exit: waits up to `max_ms` for freed taps to finish sending. */
void dnstap_wait_closed(int64_t max_ms);
/* Copies the messages. Returns false if a sampled message was dropped. */
bool dnstap_log(struct dnstap *tap, const struct addr *from, enum dnstap_transport transport,
		struct span query, struct span answer);
