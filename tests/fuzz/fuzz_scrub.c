/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_scrub: what strangers write, on its way into a log. What was scrubbed is no longer than it
 * was, has nothing left to hide, and no secret that was put behind it comes through.
 */
#include "core/base/must.h"
#include "edge/log/redact.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct redact_conf confs[] = {
	{ .drop_query = false },
	{ .drop_query = true },
	{ .truncate_addresses = true },
};

typedef struct span (*scrub_fn)(const struct redact *, struct span, struct arena *);

static void check(const struct redact *scrub, scrub_fn fn, struct span text, struct arena *arena)
{
	struct span once = fn(scrub, text, arena);

	MUST(once.at || !text.len);
	MUST(once.len <= text.len);
	/* A mask can remove the "/" that ended an authority, which then has userinfo. */
	if (span_find(once, '=') == once.len || span_find(once, '@') == once.len)
		MUST(span_eq(fn(scrub, once, arena), once));
}

/* `text&token=…`: whatever stands before it, it is a parameter. */
static void secret_check(const struct redact *scrub, struct span text, struct arena *arena)
{
	static const char secret[] = "&token=s3cr3t";
	uint8_t *all = arena_take_bytes(arena, text.len + sizeof(secret) - 1);

	MUST(all);
	if (text.len && memmem(text.at, text.len, "s3cr3t", 6))
		return; /* no secret any more */
	if (text.len)
		memcpy(all, text.at, text.len);
	memcpy(all + text.len, secret, sizeof(secret) - 1);
	struct span out = redact_text(scrub, span_of(all, text.len + sizeof(secret) - 1), arena);
	MUST(!span_ends(out, SPAN_LIT("s3cr3t")));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const scrub_fn fns[] = { redact_text, redact_query, redact_header };
	struct span text = span_of(data, size);
	struct arena arena;

	if (size > 16384)
		return 0;
	arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < sizeof(confs) / sizeof(confs[0]); i++) {
		struct redact scrub = redact_of(&confs[i]);
		for (size_t n = 0; n < sizeof(fns) / sizeof(fns[0]); n++)
			check(&scrub, fns[n], text, &arena);
		secret_check(&scrub, text, &arena);
	}
	arena_fini(&arena);
	return 0;
}
