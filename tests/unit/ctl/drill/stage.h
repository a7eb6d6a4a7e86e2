/* SPDX-License-Identifier: Apache-2.0
 *
 * stage: a drill that kills `eu`, with ten clients near it and ten near `us`, and time by hand.
 */
#pragma once

#include "tests/unit/ctl/cmd/fixture.h"

#include "ctl/drill/gtm_decision_tracker.h"

#define STAGE_HEAD "name: n\nowner: o\nhypothesis: <script>h\n"
#define STAGE_KILL "target: {region: eu}\nfault: {kind: kill}\n"
#define STAGE_CLIENTS                                                                              \
	"clients: {url: 'https://www.example/'}\nobservers: [{name: near}, {name: far, regions: "  \
	"[us]}]\n"
#define STAGED(test) cmocka_unit_test_setup_teardown(test, stage_open, stage_close)
#define EU           "192.0.2.1"
#define US           "192.0.2.2"

enum { NEAR, FAR };

struct stage {
	struct conf *conf;
	struct drill *drill;
	json_t *plan, *addresses;
	struct record record;
	int64_t now_ms;
	uint32_t took_us;    /* of the visits to come */
	bool has_keep_alive; /* clients 0 to 4 keep their connections, and so leave last */
};

/* With ' for ". */
static inline json_t *json_of(const char *text)
{
	CLEANUP(free_drop) char *copy = strdup(text);

	for (char *quote; (quote = strchr(copy, '\''));)
		*quote = '"';
	json_t *json = json_loads(copy, JSON_DECODE_ANY, NULL);
	assert_non_null(json);
	return json;
}

static inline void json_change(json_t *json, const char *change)
{
	CLEANUP(json_drop) json_t *patch = json_of(change);

	assert_int_equal(json_object_update_recursive(json, patch), 0);
}

static inline void assert_says(const char *text, const char *part)
{
	if (!strstr(text, part))
		fail_msg("no '%s' in: %s", part, text);
}

static inline void stage_read(struct stage *stage, const char *yaml)
{
	void *drill;

	conf_free(stage->conf);
	assert_int_equal(
		conf_read_text(span_str(yaml), "d.yaml", &drill_section, &stage->conf, &drill), 0);
	drill_check(stage->conf, drill);
	stage->drill = drill;
}

/* A GTM sees that all is well, but for `change`. */
static inline void stage_sight(struct stage *stage, const char *gtm, const char *change)
{
	CLEANUP(json_drop)
	json_t *sight = json_of("{'unwell': {}, 'regions': {"
				"'eu': {'up': true, 'why': 'up', 'admits_pct': 100, 'edges': 2},"
				"'us': {'up': true, 'why': 'up', 'admits_pct': 100, 'edges': 2}}}");

	json_change(sight, change);
	gtm_status_update(&stage->record, gtm, sight, stage->now_ms);
}

static inline void stage_visit(struct stage *stage, size_t observer, uint8_t client, const char *ip,
			       enum request_outcome fate)
{
	struct synthetic_request visit = { .at = mono_add_ms(MONO_ZERO, stage->now_ms),
					   .took_us = stage->took_us,
					   .client = client,
					   .is_keep_alive = stage->has_keep_alive && client < 5,
					   .outcome = fate };

	snprintf(visit.ip, sizeof(visit.ip), "%s", ip);
	record_request(&stage->record, observer, &visit, stage->now_ms);
}

/* So many of the near clients go to `eu`, and meet that fate. All others are served by `us`. */
static inline void stage_seconds(struct stage *stage, int n_seconds, int n_at_eu,
				 enum request_outcome fate)
{
	for (int i = 0; i < 10 * n_seconds; i++, stage->now_ms += 100) {
		const uint8_t client = (uint8_t)(i % 10);

		stage_visit(stage, NEAR, client, client < n_at_eu ? EU : US,
			    client < n_at_eu ? fate : OUTCOME_SERVED);
		stage_visit(stage, FAR, client, US, OUTCOME_SERVED);
	}
	stage->record.end_ms = stage->now_ms;
}

static inline void stage_stamp(struct stage *stage, enum stamp stamp)
{
	record_stamp(&stage->record, stamp, stage->now_ms);
}

/* After a baseline of ten seconds. */
static inline void stage_inject(struct stage *stage)
{
	stage_seconds(stage, 10, 10, OUTCOME_SERVED);
	stage_sight(stage, "g1", "{}");
	stage_sight(stage, "g2", "{}");
	stage_stamp(stage, STAMP_INJECTED);
}

static inline int stage_open(void **state)
{
	static struct stage stage;

	stage = (struct stage){ .took_us = 80000 };
	stage_read(&stage, STAGE_HEAD STAGE_KILL STAGE_CLIENTS);
	stage.plan =
		json_of("{'gtm': 'g1', 'lease': {'allowed': true}, 'ttl_s': 30, 'gtms_left': 2,"
			"'regions_left_up': 2, 'capacity_affected_pct': 30,"
			"'members': [{'name': 'eu-1', 'role': 'edge'}], 'regions': ["
			"{'region': 'eu', 'fresh': true, 'up': true, 'targeted': true},"
			"{'region': 'us', 'fresh': true, 'up': true, 'up_after': true,"
			" 'full_after_pct': 85}]}");
	stage.addresses = json_pack("{s:{s:s, s:s}, s:{s:s}}", EU, "region", "eu", "member", "eu-1",
				    US, "region", "us");
	record_init(&stage.record, stage.drill, stage.plan, stage.addresses);
	*state = &stage;
	return (int)conf_n_errors(stage.conf);
}

static inline int stage_close(void **state)
{
	struct stage *stage = *state;

	record_fini(&stage->record);
	json_decref(stage->plan);
	json_decref(stage->addresses);
	conf_free(stage->conf);
	return 0;
}
