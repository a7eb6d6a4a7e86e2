/* SPDX-License-Identifier: Apache-2.0
 *
 * check_list: the `requests` and `queries` of rollout.yaml. See
 * docs/guides/operations/rollout-checks.md. Threads: as conf.h.
 */
#pragma once

#include "core/conf/conf.h"

enum { CHECK_LIST_MAX = 100, CHECK_LIST_MAX_HEADERS = 32, CHECK_BODY_BYTES = 1 << 20 };

struct check_header {
	const char *name, *value;
};

struct rollout_check {
	const char **regions;
	size_t n_regions;
	int64_t timeout_ms;

	/* A request. */
	const char *url, *method, *expect;
	struct check_header *headers, *expect_headers;
	const char **status;
	size_t n_headers, n_expect_headers, n_status;
	bool verify;

	/* A query. Only a GTM can validate its name, type and answers. */
	const char *name, *type;
	struct prefix subnet;
	int rcode;
	const char **answers;
	size_t n_answers;
	bool has_answers, subset;

	/* Set by check_list_validate(). */
	char label[192]; /* the line and the subject, without a query string */
	char host[256];  /* in lower case, without a final dot */
	uint16_t port;   /* 0: the URL has none */
	bool is_https;
};

struct check_list {
	struct rollout_check *at;
	size_t n;
};

extern const struct conf_section check_list_request_section, check_list_query_section;

/* Adds errors to `conf`, which must have been bound without any. */
void check_list_validate(struct conf *conf, const struct check_list *list);
bool check_applies_in(const struct rollout_check *check, const char *region);
bool check_list_applies_in(const struct check_list *list, const char *region); /* any of them */
