/* SPDX-License-Identifier: Apache-2.0
 *
 * observers: a failed poll is retried; abort_rules.c detects a lasting lack of data.
 */
#include "ctl/drill/observers.h"

#include "core/base/error.h"
#include "ctl/drill/gtm_status.h"

enum { VISITS_PAUSE_MS = 250, SIGHT_PAUSE_MS = 100 };

static void on_visit(const struct visit *visit, void *arg)
{
	const struct eye *eye = arg;
	struct conductor *conductor = eye->talk.conductor;
	struct visit ours = *visit;

	ours.at.ns -= conductor->began.ns;
	record_visit(&conductor->record, eye->observer, &ours, conductor_now_ms(conductor));
}

static const struct drill_observer *observer_of(const struct eye *eye)
{
	return &eye->talk.conductor->record.drill->observers[eye->observer];
}

static void eye_ask(struct eye *eye, talk_fn fn, const char *method)
{
	talk_ask(&eye->talk, fn, method, "/drill/clients?observer=%s.%s", eye->talk.conductor->id,
		 observer_of(eye)->name);
}

/* The response with the shortest transit time gives the best estimate of the clock offset. */
static void take_visits(struct eye *eye, const json_t *answer)
{
	const int64_t clock_ms = (uint32_t)number_at(answer, "clock_ms");
	struct visit visit;

	eye->began = mono_min(eye->began, mono_add_ms(mono_read(), -clock_ms));
	JSON_EACH (row, json_object_get(answer, "visits")) {
		if (visit_from_json(row, mono_add_ms(eye->began, clock_ms), &visit))
			on_visit(&visit, eye);
	}
}

static void on_visits(struct talk *talk, const struct ask_answer *answer)
{
	struct eye *eye = CONTAINER_OF(talk, struct eye, talk);

	if (answer->r == 0) {
		take_visits(eye, answer->json);
		eye_ask(eye, on_visits, "GET");
		buf_printf(&talk->path, "&from=%lld", number_at(answer->json, "next"));
	}
	talk_later(talk, VISITS_PAUSE_MS);
}

static void on_begun(struct talk *talk, const struct ask_answer *answer)
{
	if (answer->r == 0)
		on_visits(talk, answer);
	else
		conductor_abort(talk->conductor, "cannot start synthetic clients on %s: %s",
				talk->ask.at, refusal_of(answer));
}

static void eye_open(struct eye *eye, int64_t for_ms)
{
	const struct drill_observer *observer = observer_of(eye);
	struct conductor *conductor = eye->talk.conductor;

	if (observer->member) {
		CLEANUP(json_drop) json_t *script = script_to_json(&observer->script);

		eye_ask(eye, on_begun, "PUT");
		buf_printf(&eye->talk.path, "&for_ms=%lld", (long long)for_ms);
		json_into(&eye->talk.body, script);
		return;
	}
	int r = clients_new(conductor->loop, &observer->script, on_visit, eye, &eye->clients);
	if (r < 0)
		conductor_abort(conductor,
				"cannot start the synthetic clients of observer %s: %s; check its "
				"resolvers and CA file",
				observer->name, err_text(r));
}

static void on_sight(struct talk *talk, const struct ask_answer *answer)
{
	struct conductor *conductor = talk->conductor;

	if (answer->r == 0)
		sights_take(&conductor->record, talk->ask.at, answer->json,
			    conductor_now_ms(conductor));
	talk_later(talk, SIGHT_PAUSE_MS);
}

static void watch_gtm(struct talk *talk, struct conductor *conductor, const char *gtm)
{
	talk_init(talk, conductor, gtm);
	talk_ask(talk, on_sight, "GET", "/drill/sight");
	path_add(&talk->path, "name", conductor->record.drill->clients.steered_name);
}

void eyes_open(struct eyes *eyes, struct conductor *conductor, int64_t for_ms)
{
	const struct record *record = &conductor->record;
	const char *ours = string_at(record->plan, "gtm");
	size_t n_gtms = 0;

	for (size_t i = 0; i < record->drill->n_observers; i++) {
		eyes->observers[i] = (struct eye){ .observer = i, .began = MONO_NEVER };
		talk_init(&eyes->observers[i].talk, conductor, record->drill->observers[i].member);
		eye_open(&eyes->observers[i], for_ms);
	}
	watch_gtm(&eyes->gtms[n_gtms++], conductor, ours);
	JSON_EACH (gtm, json_object_get(record->plan, "gtms")) {
		const char *name = json_string_value(gtm);

		if (name && n_gtms < EYES_MAX_GTMS && strcmp(name, ours) != 0 &&
		    !plan_targets(record->plan, name))
			watch_gtm(&eyes->gtms[n_gtms++], conductor, name);
	}
}

void eyes_close(struct eyes *eyes)
{
	for (size_t i = 0; i < ARRAY_LEN(eyes->gtms); i++)
		talk_fini(&eyes->gtms[i]);
	for (size_t i = 0; i < ARRAY_LEN(eyes->observers); i++) {
		clients_free(TAKE(eyes->observers[i].clients));
		if (eyes->observers[i].talk.ask.at)
			eye_ask(&eyes->observers[i], NULL, "DELETE");
	}
}

bool eyes_are_closed(const struct eyes *eyes)
{
	for (size_t i = 0; i < ARRAY_LEN(eyes->observers); i++) {
		if (eyes->observers[i].talk.is_busy)
			return false;
	}
	return true;
}

void eyes_fini(struct eyes *eyes)
{
	for (size_t i = 0; i < ARRAY_LEN(eyes->observers); i++)
		talk_fini(&eyes->observers[i].talk);
}
