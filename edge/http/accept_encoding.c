/* SPDX-License-Identifier: Apache-2.0
 *
 * accept_encoding: all lines are parsed first, because "*" applies to codings that no line lists.
 */
#include "edge/http/accept_encoding.h"

#include "core/base/obj.h"

enum { Q_UNSET = UINT16_MAX, Q_MAX = 1000, STAR = HTTP_N_CODINGS, N_NAMES };

static const struct span names[N_NAMES] = {
#define X(ID, name) [HTTP_CODING_##ID] = { (const uint8_t *)(name), sizeof(name) - 1 },
	HTTP_CODINGS(X)
#undef X
		[STAR] = { (const uint8_t *)"*", 1 },
};

/* Returns N_NAMES for an unknown name. */
static size_t coding_lookup(struct span name)
{
	size_t i = 0;

	if (span_ieq(name, SPAN_LIT("x-gzip")))
		return HTTP_CODING_GZIP;
	while (i < N_NAMES && !span_ieq(name, names[i]))
		i++;
	return i;
}

/* qvalue (RFC 9110 12.4.2): "0" to "1" with at most three decimals. */
static bool qvalue_read(struct span text, uint16_t *ret_permille)
{
	unsigned permille = 0, weight = Q_MAX;

	if (text.len == 0 || text.len > 5 || (text.len > 1 && text.at[1] != '.'))
		return false;
	for (size_t i = 0; i < text.len; i++) {
		if (i == 1)
			continue;
		if (text.at[i] < '0' || text.at[i] > '9')
			return false;
		permille += (unsigned)(text.at[i] - '0') * weight;
		weight /= 10;
	}
	*ret_permille = (uint16_t)permille;
	return permille <= Q_MAX;
}

/* `text` is what follows the ';'. */
static bool parse_coding_weight(struct span text, uint16_t *ret_permille)
{
	struct span q = span_trim(text);

	return span_ieq(span_first(q, 2), SPAN_LIT("q=")) &&
	       qvalue_read(span_from(q, 2), ret_permille);
}

static void parse_coding_element(struct span element, uint16_t q_values[N_NAMES])
{
	size_t semicolon = span_find(element, ';');
	size_t name = coding_lookup(span_trim(span_first(element, semicolon)));
	uint16_t permille = Q_MAX;

	if (name == N_NAMES || (semicolon < element.len &&
				!parse_coding_weight(span_from(element, semicolon + 1), &permille)))
		return;
	q_values[name] = MIN(q_values[name], permille);
}

static void parse_coding_list(struct span line, uint16_t q_values[N_NAMES])
{
	struct span element;

	while (span_cut(&line, ',', &element))
		parse_coding_element(element, q_values);
}

static uint16_t coding_qvalue(enum http_coding coding, const uint16_t q_values[N_NAMES])
{
	if (q_values[coding] != Q_UNSET)
		return q_values[coding];
	if (q_values[STAR] != Q_UNSET)
		return q_values[STAR];
	return coding == HTTP_CODING_IDENTITY;
}

void accept_encoding_read(const struct http_head *request, struct accept_encoding *ret_accept)
{
	struct accept_encoding accept = { .present = false };
	uint16_t q_values[N_NAMES];

	for (size_t i = 0; i < N_NAMES; i++)
		q_values[i] = Q_UNSET;
	for (uint16_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id != HTTP_NAME_ACCEPT_ENCODING)
			continue;
		accept.present = true;
		parse_coding_list(request->headers[i].value, q_values);
	}
	for (size_t i = 0; i < HTTP_N_CODINGS; i++) {
		accept.q_permille[i] = coding_qvalue((enum http_coding)i, q_values);
		if (accept.q_permille[i])
			accept.accepted |= HTTP_CODING_BIT(i);
	}
	*ret_accept = accept;
}

enum http_coding accept_encoding_choose(const struct http_head *request,
					const enum http_coding *among, size_t n)
{
	enum http_coding best = HTTP_CODING_IDENTITY;
	struct accept_encoding accept;

	accept_encoding_read(request, &accept);
	for (size_t i = 0; accept.present && i < n; i++) {
		uint16_t q = accept.q_permille[among[i]], best_q = accept.q_permille[best];
		if (q > best_q || (q && q == best_q && best == HTTP_CODING_IDENTITY))
			best = among[i];
	}
	return best;
}

static size_t append_coding(char *text, size_t n, struct span name)
{
	MUST(n + 1 + name.len < ACCEPT_ENCODING_TEXT_BYTES);
	if (n)
		text[n++] = ',';
	memcpy(text + n, name.at, name.len);
	return n + name.len;
}

struct span accept_encoding_text(const struct accept_encoding *accept, unsigned among,
				 char text[ACCEPT_ENCODING_TEXT_BYTES])
{
	size_t n = 0;

	for (size_t i = 0; i < HTTP_CODING_IDENTITY; i++) {
		if (accept->accepted & among & HTTP_CODING_BIT(i))
			n = append_coding(text, n, names[i]);
	}
	if (!(accept->accepted & HTTP_CODING_BIT(HTTP_CODING_IDENTITY)))
		n = append_coding(text, n, SPAN_LIT("identity;q=0"));
	text[n] = '\0';
	return span_of(text, n);
}
