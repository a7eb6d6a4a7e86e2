/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: remembers which requests have been answered, and which an origin had when it
 * died. An answer clears a request. All workers share one fixed table. Any thread.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/clock.h"

enum { KNOWN_REQUEST_SLOTS = 1 << 14, KNOWN_MAX_ACCUSATIONS = 64 };
/* An *accusation* names one client's request to other edges. Its high half stands for the client
 * alone, so that no request can be crafted to match another client's. This is its lowest bit: */
enum { ACCUSED_ELSEWHERE = 1 }; /* in another region */

struct answered_set {
	_Atomic uint32_t tags[KNOWN_REQUEST_SLOTS];
};

struct known_requests { /* starts zeroed */
	/* Requests and header values are often unique, and must not displace kinds and header
	 * names. */
	struct answered_set kinds, requests;
	_Atomic uint64_t harms[KNOWN_REQUEST_SLOTS];
	_Atomic int64_t harmed_until_ns, blocked_until_ns;
	_Atomic uint64_t accusations[KNOWN_MAX_ACCUSATIONS]; /* by other edges */
	_Atomic size_t n_accusations;
};

/* Hashes. A kind that has never been answered may be fatal with any ID. */
struct request_marks {
	uint64_t request, kind, service;
	bool has_body; /* which the hashes leave out */
	uint64_t client;
	uint64_t form; /* `request` without header values, and so the same at every edge */
};

enum suspicion {
	SUSPICION_NONE,
	SUSPICION_BYSTANDER, /* it used to be answered, and was at one death */
	SUSPICION_FATAL,     /* it must not reach another region */
	SUSPICION_BLOCKED,   /* nor any origin, for now */
};

/* While this is true, each answer must acquit its request. */
static inline bool known_requests_has_suspects(const struct known_requests *known, mono_t now)
{
	return now.ns < atomic_load_explicit(&known->harmed_until_ns, memory_order_relaxed) ||
	       atomic_load_explicit(&known->n_accusations, memory_order_relaxed);
}

/* A quick test before known_requests_suspicion(). */
static inline bool known_requests_may_block(const struct known_requests *known, mono_t now)
{
	return now.ns < atomic_load_explicit(&known->blocked_until_ns, memory_order_relaxed) ||
	       atomic_load_explicit(&known->n_accusations, memory_order_relaxed);
}

void known_requests_acquit(struct known_requests *known, struct request_marks marks);
/* It acquits too. Only for a sample of the answers, because each may displace a rarer request. */
void known_requests_add_answer(struct known_requests *known, struct request_marks marks);
/* Hashes of the name of a header of an answered request, and of that with its value. */
void known_requests_add_header(struct known_requests *known, uint64_t name, uint64_t value);
/* True if values of that header recur, unlike request IDs, and this one has never been answered. */
bool known_requests_is_new_value(const struct known_requests *known, uint64_t name, uint64_t value);
/* An origin that got the request at `sent_at` has died, or hangs. */
void known_requests_add_harm(struct known_requests *known, struct request_marks marks,
			     mono_t sent_at, mono_t now);
enum suspicion known_requests_suspicion(const struct known_requests *known,
					struct request_marks marks, mono_t now);

/* What a death shows against one client's request. It is fixed then, because other requests
 * displace the answers on which it rests. */
struct charge {
	uint64_t subject;    /* its `request`, or its `kind` */
	unsigned n_deaths;   /* with this client, since it was answered */
	uint64_t accusation; /* 0: it may be a bystander */
};
/* Call it after known_requests_add_harm(). */
struct charge known_requests_charge(const struct known_requests *known, struct request_marks marks,
				    mono_t now);
/* False once the request has been answered, or its quarantine is over. */
bool known_requests_charge_stands(const struct known_requests *known, struct request_marks marks,
				  const struct charge *charge, mono_t now);
/* Replaces those of the other edges. One thread at a time. */
void known_requests_set_accusations(struct known_requests *known, const uint64_t *all, size_t n);
