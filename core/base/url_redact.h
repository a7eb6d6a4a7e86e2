/* SPDX-License-Identifier: Apache-2.0
 *
 * url_redact: keeps the secrets of configured URLs out of log lines, events, problems and errors.
 * The configuration reader registers each URL that `config show` hides. Other URLs, such as a
 * purged one or a link from a CA, lose only their userinfo. Any thread.
 */
#pragma once

#include "core/base/span.h"

/* If the URL has a query or a fragment, hides those of each URL with its host and path, until the
 * process exits. */
void url_redact_register(struct span url);

/* Like url_userinfo_redact(), but also replaces registered queries. Async-signal-safe. */
size_t url_redact(char *text, size_t len, bool is_cut);

/* A redacted copy. */
struct url_shown {
	char text[1024];
};
struct url_shown url_redacted(const char *url);
