/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_stage: a source on a loop, and what it has told.
 */
#pragma once

#include "tests/unit/edge/edge_test.h"

#include "core/net/resolver.h"
#include "edge/discover/discover_source.h"

struct discover_stage {
	struct loop *loop;
	struct resolver *resolver;
	struct discover_conf conf;
	struct discover *discover;
	const char *state_directory;
	unsigned n_changes;
};

static inline void discover_stage_count(void *arg)
{
	((struct discover_stage *)arg)->n_changes++;
}

/* `known`: n of them, as an earlier source had heard them. */
static inline void discover_stage_start(struct discover_stage *stage,
					const struct origin_conf *known, size_t n)
{
	const struct discover_setup setup = { .loop = stage->loop,
					      .resolver = stage->resolver,
					      .max_ttl_ms = 1000,
					      .pool = "app",
					      .conf = &stage->conf,
					      .state_dir = stage->state_directory,
					      .known = known,
					      .n_known = n,
					      .on_change = discover_stage_count,
					      .arg = stage };

	assert_int_equal(discover_start(&setup, &stage->discover), 0);
}

static inline void discover_stage_open(struct discover_stage *stage,
				       const struct discover_conf *conf)
{
	const struct resolver_conf resolver = { .timeout_ms = 300, .tries = 1 };

	*stage = (struct discover_stage){ .conf = *conf };
	assert_int_equal(loop_new("test", &stage->loop), 0);
	assert_int_equal(resolver_new(stage->loop, &resolver, &stage->resolver), 0);
}

static inline void discover_stage_close(struct discover_stage *stage)
{
	discover_stop(stage->discover);
	resolver_free(stage->resolver);
	loop_free(stage->loop);
}

/* "a:1 b:1": the addresses in their order. */
static inline const char *discover_stage_text(const struct discover_stage *stage)
{
	static char text[1024];
	size_t n, len = 0;
	const struct origin_conf *servers = discover_servers(stage->discover, &n);

	text[0] = '\0';
	for (size_t i = 0; i < n; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", i ? " " : "",
					servers[i].address);
	return text;
}
#define DISCOVER_UNTIL(stage, want)                                                                \
	EDGE_LOOP_UNTIL((stage)->loop, strcmp(discover_stage_text(stage), (want)) == 0)
