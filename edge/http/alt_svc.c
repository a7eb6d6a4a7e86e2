/* SPDX-License-Identifier: Apache-2.0
 *
 * alt_svc: the value is formatted for each response, so it avoids snprintf().
 */
#include "edge/http/alt_svc.h"

#include "core/base/error.h"

struct alt_svc alt_svc_of(uint16_t port, uint32_t max_age_s)
{
	return (struct alt_svc){ max_age_s ? port : 0, max_age_s };
}

/* Writes the label and then the number, and returns their end. */
static char *put_labelled_number(char *at, struct span label, uint32_t number)
{
	uint8_t digits[U64_MAX_DIGITS];
	struct span text = span_of_u64(number, digits);

	return mempcpy(mempcpy(at, label.at, label.len), text.at, text.len);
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
	char value[sizeof("h3=\":65535\"; ma=4294967295")];
	char *end = put_labelled_number(value, SPAN_LIT("h3=\":"),
					authority_port(request->authority) ?: alt_svc->port);

	end = put_labelled_number(end, SPAN_LIT("\"; ma="), alt_svc->max_age_s);
	struct span text = arena_copy(arena, span_of(value, (size_t)(end - value)));

	if (!text.at)
		return err_new(-ENOBUFS);
	http_head_remove_other(response, SPAN_LIT("Alt-Svc"));
	return err_pass(http_head_add_other(response, SPAN_LIT("Alt-Svc"), text));
}
