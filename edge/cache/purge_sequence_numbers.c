/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_sequence_numbers: a plain array, because senders are few and purges are rare.
 */
#include "edge/cache/purge_sequence_numbers.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/purge_marks.h"

void purge_sources_fini(struct purge_sources *sources)
{
	free(sources->at);
	*sources = (struct purge_sources){ .n = 0 };
}

static struct purge_source *purge_source_find(const struct purge_sources *sources, struct span name)
{
	for (size_t i = 0; i < sources->n; i++) {
		if (span_eq(span_str(sources->at[i].name), name))
			return &sources->at[i];
	}
	return NULL;
}

uint64_t purge_sources_number(const struct purge_sources *sources, struct span name)
{
	const struct purge_source *source = purge_source_find(sources, name);

	return source ? source->number : 0;
}

enum purge_order purge_sources_check(const struct purge_sources *sources, struct span name,
				     uint64_t number, uint64_t after)
{
	uint64_t last = purge_sources_number(sources, name);

	if (number <= last)
		return PURGE_ORDER_DUPLICATE;
	return last >= after ? PURGE_ORDER_NEXT : PURGE_ORDER_GAP;
}

static struct purge_source *oldest_member_source(struct purge_sources *sources)
{
	struct purge_source *oldest = NULL;

	for (size_t i = 0; i < sources->n; i++) {
		struct purge_source *source = &sources->at[i];
		if (source->member_hash && (!oldest || source->number < oldest->number))
			oldest = source;
	}
	return oldest;
}

/* Returns NULL if the table is full or memory is short. */
static struct purge_source *purge_source_alloc(struct purge_sources *sources)
{
	if (sources->n == PURGE_SOURCES_MAX)
		return oldest_member_source(sources);
	struct purge_source *at =
		reallocarray(sources->at, sources->n + 1, sizeof(struct purge_source));
	if (!at)
		return NULL;
	sources->at = at;
	return &at[sources->n++];
}

int purge_sources_update(struct purge_sources *sources, struct span name, uint64_t number)
{
	struct purge_source *source = purge_source_find(sources, name);

	if (source) {
		source->number = MAX(source->number, number);
		return 0;
	}
	if (name.len == 0 || name.len > PURGE_SOURCE_BYTES || memchr(name.at, '\0', name.len))
		return err_new(-EINVAL);
	source = purge_source_alloc(sources);
	if (!source)
		return err_new(sources->n == PURGE_SOURCES_MAX ? -ENOBUFS : -ENOMEM);
	*source = (struct purge_source){ .number = number };
	memcpy(source->name, name.at, name.len);
	if (span_starts(name, SPAN_LIT(PURGE_SOURCE_MEMBER)))
		source->member_hash = purge_marks_make(name, number).source;
	return 0;
}
