/* SPDX-License-Identifier: Apache-2.0
 *
 * share_header: encodes the Meridian-Cache header of a fill from another edge, in both directions
 * (docs/internals/shared-cache.md). The sender appends it, and the receiver takes the last header
 * of that name, so one from a client or an origin has no effect. Pure.
 */
#pragma once

#include "edge/cache/freshness.h"
#include "edge/cache/scope.h"

enum share_request_flag {
	SHARE_ONLY_IF_CACHED = 1,
	SHARE_NEEDS_FRESH = 2, /* no stale-while-revalidate */
	SHARE_REVALIDATE = 4,  /* an origin must be asked */
	SHARE_REFETCH = 8,     /* and without validators */
	SHARE_SLICE = 16,
	SHARE_CONTINUES = 32, /* as in fill_slice */
	SHARE_RANGE = 64,     /* a 206 for the client's Range */
};

struct share_request {
	unsigned flags;
	uint64_t digest;     /* of the key, and of the settings on which both edges must agree */
	uint64_t validators; /* share_header_validators() of the sender's stale copy; 0: none */
	uint64_t slice_index, slice_version; /* with SHARE_SLICE; version 0: any */
	uint32_t waited_ms;                  /* of the client's `lock_timeout` */
	struct scope_access access;          /* of the sender's route; 0.4.0 sends none */
};

/* The values are part of the protocol. */
enum share_result {
	SHARE_HIT,
	SHARE_STALE,
	SHARE_COLLAPSED, /* up to here, the request has caused no origin fetch */
	SHARE_REVALIDATED,
	SHARE_MISS,        /* up to here, the response is a cache object */
	SHARE_PASS,        /* an origin's response, as it was received */
	SHARE_BYPASS,      /* no response: the key is below `min_uses` */
	SHARE_FAILED,      /* no response: an origin got the request, and failed */
	SHARE_UNCACHEABLE, /* no response: hit-for-pass */
	SHARE_N_RESULTS,
};

struct share_response {
	enum share_result result;
	bool is_checked; /* the owner has checked the object's scope; 0.4.0 does not */
	bool is_same_region;
	uint8_t version_major, version_minor; /* the origin's HTTP version, with SHARE_PASS */
	uint64_t variant;                     /* share_header_variant() */
	int64_t now_s;                        /* the sender's clock, to which `expiry` refers */
	struct reuse_expiry expiry;
	/* An object's coherence stamp, a passed response's reason phrase, or a failure's name. */
	struct span detail;
	struct span origin; /* the authority by which a redirect names the sender's origin */
	const uint32_t *tags;
	uint16_t n_tags;
};

/* These append the header, in head->arena. Errors: -ENOBUFS, also for a value above 24 KiB. */
int share_header_add_request(struct http_head *head, const struct share_request *request);
int share_header_add_response(struct http_head *head, const struct share_response *response);
/* These remove the header, and what HTTP/2 has added after it. A response also gets back the case
 * of its header names. False: the header is missing or malformed, or head->arena is full. */
bool share_header_take_request(struct http_head *head, struct share_request *ret_request);
bool share_header_take_response(struct http_head *head, struct share_response *ret_response);

/* Identifies the body of a stored response. 0: it has no validator. */
uint64_t share_header_validators(const struct http_head *response, uint64_t length);
/* A hash of the request headers that the response's Vary names. */
uint64_t share_header_variant(const struct http_head *response, const struct http_head *request);
