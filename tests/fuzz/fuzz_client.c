/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_client: whatever a client writes into X-Forwarded-For and Forwarded, on however many lines,
 * it is who the proxies behind it say. Each line of the input is a line of both fields.
 */
#include "core/base/must.h"
#include "core/base/obj.h"
#include "edge/http/client_address.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What honest proxies add to what came: the client's address, then the first proxy's own. */
static const struct {
	enum http_name id;
	int from; /* enum client_from */
	const char *hops;
} honest[] = {
	{ HTTP_NAME_X_FORWARDED_FOR, CLIENT_FROM_ANY, "192.0.2.7" },
	{ HTTP_NAME_X_FORWARDED_FOR, CLIENT_FROM_X_FORWARDED_FOR, "192.0.2.7:4711, 10.0.0.2" },
	{ HTTP_NAME_FORWARDED, CLIENT_FROM_FORWARDED, "for=192.0.2.7;proto=http" },
	{ HTTP_NAME_FORWARDED, CLIENT_FROM_FORWARDED,
	  "host=\"a,b\\\"\";For=\"192.0.2.7:80\", for=10.0.0.2" },
};

static struct arena arena;
static struct rng rng;

static void head_fill(struct span text, struct http_head *head)
{
	struct span line;

	MUST(http_head_init(head, &arena) == 0);
	while (head->n_headers < 20 && span_cut(&text, '\n', &line)) {
		if (span_find(line, '\r') < line.len)
			continue;
		MUST(http_head_add(head, HTTP_NAME_X_FORWARDED_FOR, line) == 0);
		MUST(http_head_add(head, HTTP_NAME_FORWARDED, line) == 0);
		MUST(http_head_add_other(head, SPAN_LIT("X-Request-Id"), line) == 0);
	}
}

/* Behind the last line of that name, or on a line of its own. */
static void hops_add(struct http_head *head, enum http_name id, const char *hops, bool own_line)
{
	struct http_header *last = NULL;

	for (uint16_t i = 0; i < head->n_headers; i++)
		last = head->headers[i].id == id ? &head->headers[i] : last;
	if (own_line || !last) {
		MUST(http_head_add(head, id, span_str(hops)) == 0);
		return;
	}
	const char *text = arena_printf(&arena, "%.*s, %s", SPAN_FMT(last->value), hops);
	MUST(text);
	last->value = span_str(text);
}

static struct client find(const struct client_conf *conf, const struct http_head *head,
			  const struct addr *peer)
{
	struct client client;

	MUST(client_find(conf, head, peer, &rng, &arena, &client) == 0);
	MUST(client.id.len > 0 && client.id.len <= 128);
	for (size_t i = 0; i < client.id.len; i++)
		MUST(client.id.at[i] > 0x20 && client.id.at[i] < 0x7f && client.id.at[i] != '"');
	return client;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct addr stranger = addr_from_ip(SPAN_LIT("\xcb\x00\x71\x01"), 80),
			  proxy = addr_from_ip(SPAN_LIT("\x0a\x00\x00\x01"), 80),
			  real = addr_from_ip(SPAN_LIT("\xc0\x00\x02\x07"), 0);
	struct prefix trusted = prefix_of(&proxy, 8);
	struct client_conf conf = { .trusted = &trusted,
				    .n_trusted = 1,
				    .request_id = true,
				    .request_id_accept = REQUEST_ID_ALWAYS,
				    .request_id_header = "x-request-id" };
	struct span text = span_of(data, size);
	struct http_head head;

	if (span_find(text, '\0') < text.len)
		return 0; /* no head has one */
	arena_init(&arena, (size_t)16 << 20);
	rng_seed(&rng, 1);
	head_fill(text, &head);
	(void)find(&conf, &head, &proxy); /* a proxy that adds nothing lets the client be anybody */
	MUST(find(&conf, &head, &stranger).addr == &stranger);
	for (size_t i = 0; i < 2 * ARRAY_LEN(honest); i++) {
		conf.from = honest[i / 2].from;
		head_fill(text, &head);
		hops_add(&head, honest[i / 2].id, honest[i / 2].hops, i % 2);
		struct client client = find(&conf, &head, &proxy);
		MUST(span_eq(addr_ip(client.addr), addr_ip(&real)));
	}
	arena_fini(&arena);
	return 0;
}
