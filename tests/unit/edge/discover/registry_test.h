/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_test: what tests of registries share: a book as one text.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "edge/discover/registry_watch.h"

/* "10.0.0.1:80*3 10.0.0.2:80" */
static inline void book_is(const struct registry_entries *book, const char *expected)
{
	struct origin_conf *servers;
	char text[512] = "";
	size_t len = 0;

	assert_int_equal(registry_entries_read(book, &servers), 0);
	for (size_t i = 0; i < book->n_servers; i++) {
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", i ? " " : "",
					servers[i].address);
		if (servers[i].weight != 1)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "*%u",
						servers[i].weight);
		if (servers[i].zone)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "@%s",
						servers[i].zone);
	}
	free(servers);
	assert_string_equal(text, expected);
}

static inline void ask_init(struct registry_request *ask)
{
	*ask = (struct registry_request){ .streams = false };
	buf_init(&ask->path, 4096);
	buf_init(&ask->body, 4096);
	buf_init(&ask->header, 4096);
}

static inline void ask_fini(struct registry_request *ask)
{
	buf_fini(&ask->path);
	buf_fini(&ask->body);
	buf_fini(&ask->header);
}
