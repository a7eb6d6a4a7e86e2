/* SPDX-License-Identifier: Apache-2.0
 *
 * revalidate: a stored head, asked about, and after a 304 (RFC 9111 4.3.1, 4.3.3, 4.3.4). Pure.
 */
#pragma once

#include "edge/http/message.h"

/* Is the 304 of what is stored? One that names another entity tag is of something that we do not
 * have. */
bool freshen_is_of(const struct http_head *news, const struct http_head *stored);
/* Does the 304 name another representation than a stored part is of? Some origins compare dates by
 * order, and weak tags say nothing of bytes: for a part that is not enough. */
bool freshen_is_of_other(const struct http_head *news, const struct http_head *stored);
/* Does the 304 carry an ETag other than the stored one, by weak comparison? */
bool freshen_has_other_tag(const struct http_head *news, const struct http_head *stored);
/* Adds If-None-Match and If-Modified-Since to a request; for a part no weak tag beside a date.
 * Errors: -ENOBUFS. */
int freshen_ask(const struct http_head *stored, struct http_head *request);
/* The stored fields, those of the 304 in their places. Errors: -ENOBUFS. */
int freshen_head(const struct http_head *stored, const struct http_head *news, struct arena *arena,
		 struct http_head *ret_head);
