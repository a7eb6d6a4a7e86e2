/* SPDX-License-Identifier: Apache-2.0
 *
 * alt_svc: the usual value is formatted once per configuration.
 */
#include "edge/http/alt_svc.h"

#include <stdio.h>

#include "core/base/error.h"

struct alt_svc alt_svc_of(uint16_t port, uint32_t max_age_s)
{
	struct alt_svc alt_svc = { .port = max_age_s ? port : 0, .max_age_s = max_age_s };

	alt_svc.len = (uint8_t)snprintf(alt_svc.text, sizeof(alt_svc.text), "h3=\":%u\"; ma=%u",
					port, max_age_s);
	return alt_svc;
}

/* Returns 0 if there is none. */
static uint16_t authority_port(struct span authority)
{
	const uint8_t *colon = authority.len ? memrchr(authority.at, ':', authority.len) : NULL;
	uint64_t port;

	if (!colon || !span_to_u64(span_from(authority, (size_t)(colon + 1 - authority.at)),
				   UINT16_MAX, &port))
		return 0;
	return (uint16_t)port;
}

int alt_svc_add(const struct alt_svc *alt_svc, const struct http_head *request,
		struct http_head *response, struct arena *arena)
{
	uint16_t port = authority_port(request->authority);
	const struct alt_svc value =
		port && port != alt_svc->port ? alt_svc_of(port, alt_svc->max_age_s) : *alt_svc;
	struct span text = arena_copy(arena, span_of(value.text, value.len));

	if (!text.at)
		return err_new(-ENOBUFS);
	http_head_remove_other(response, SPAN_LIT("Alt-Svc"));
	return err_pass(http_head_add_other(response, SPAN_LIT("Alt-Svc"), text));
}
