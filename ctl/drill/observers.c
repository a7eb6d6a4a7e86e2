/* SPDX-License-Identifier: Apache-2.0
 *
 * observers: a failed poll is retried; abort_rules.c detects a lasting lack of data.
 */
#include "ctl/drill/observers.h"

#include "core/base/error.h"
#include "ctl/drill/gtm_decision_tracker.h"

enum { RESULTS_POLL_MS = 250, STATUS_POLL_MS = 100 };

static void on_observer_result(const struct synthetic_request *req, void *arg)
{
	const struct observer_state *state = arg;
	struct coordinator *coord = state->call.coord;
	struct synthetic_request relative = *req;

	relative.at.ns -= coord->began.ns;
	record_request(&coord->record, state->observer, &relative, coord_now_ms(coord));
}

static const struct drill_observer *observer_of(const struct observer_state *state)
{
	return &state->call.coord->record.drill->observers[state->observer];
}

static void observer_call(struct observer_state *state, drill_call_fn fn, const char *method)
{
	drill_call_send(&state->call, fn, method, "/drill/clients?observer=%s.%s",
			state->call.coord->id, observer_of(state)->name);
}

/* The response with the shortest transit time gives the best estimate of the clock offset. */
static void read_observer_results(struct observer_state *state, const json_t *answer)
{
	const int64_t clock_ms = (uint32_t)number_at(answer, "clock_ms");
	struct synthetic_request req;

	state->began = mono_min(state->began, mono_add_ms(mono_read(), -clock_ms));
	JSON_EACH (row, json_object_get(answer, "visits")) {
		if (synthetic_from_json(row, mono_add_ms(state->began, clock_ms), &req))
			on_observer_result(&req, state);
	}
}

static void on_observer_poll(struct drill_call *call, const struct api_response *answer)
{
	struct observer_state *state = CONTAINER_OF(call, struct observer_state, call);

	if (answer->r == 0) {
		read_observer_results(state, answer->json);
		observer_call(state, on_observer_poll, "GET");
		buf_printf(&call->path, "&from=%lld", number_at(answer->json, "next"));
	}
	drill_call_after(call, RESULTS_POLL_MS);
}

static void on_observer_started(struct drill_call *call, const struct api_response *answer)
{
	if (answer->r == 0)
		on_observer_poll(call, answer);
	else
		coord_abort(call->coord, "cannot start synthetic clients on %s: %s",
			    call->request.at, error_text_of(answer));
}

static void observer_open(struct observer_state *state, int64_t for_ms)
{
	const struct drill_observer *observer = observer_of(state);
	struct coordinator *coord = state->call.coord;

	if (observer->member) {
		CLEANUP(json_drop) json_t *script = script_to_json(&observer->script);

		observer_call(state, on_observer_started, "PUT");
		buf_printf(&state->call.path, "&for_ms=%lld", (long long)for_ms);
		json_into(&state->call.body, script);
		return;
	}
	int r = clients_new(coord->loop, &observer->script, on_observer_result, state,
			    &state->clients);
	if (r < 0)
		coord_abort(coord,
			    "cannot start the synthetic clients of observer %s: %s; check its "
			    "resolvers and CA file",
			    observer->name, err_text(r));
}

static void on_gtm_status(struct drill_call *call, const struct api_response *answer)
{
	struct coordinator *coord = call->coord;

	if (answer->r == 0)
		gtm_status_update(&coord->record, call->request.at, answer->json,
				  coord_now_ms(coord));
	drill_call_after(call, STATUS_POLL_MS);
}

static void watch_gtm(struct drill_call *call, struct coordinator *coord, const char *gtm)
{
	drill_call_init(call, coord, gtm);
	drill_call_send(call, on_gtm_status, "GET", "/drill/sight");
	path_add(&call->path, "name", coord->record.drill->clients.steered_name);
}

void observers_open(struct observers *observers, struct coordinator *coord, int64_t for_ms)
{
	const struct record *record = &coord->record;
	const char *own_gtm = string_at(record->plan, "gtm");
	size_t n_gtms = 0;

	for (size_t i = 0; i < record->drill->n_observers; i++) {
		observers->observers[i] =
			(struct observer_state){ .observer = i, .began = MONO_NEVER };
		drill_call_init(&observers->observers[i].call, coord,
				record->drill->observers[i].member);
		observer_open(&observers->observers[i], for_ms);
	}
	watch_gtm(&observers->gtms[n_gtms++], coord, own_gtm);
	JSON_EACH (gtm, json_object_get(record->plan, "gtms")) {
		const char *name = json_string_value(gtm);

		if (name && n_gtms < OBSERVERS_MAX_GTMS && strcmp(name, own_gtm) != 0 &&
		    !plan_targets(record->plan, name))
			watch_gtm(&observers->gtms[n_gtms++], coord, name);
	}
}

void observers_close(struct observers *observers)
{
	for (size_t i = 0; i < ARRAY_LEN(observers->gtms); i++)
		drill_call_fini(&observers->gtms[i]);
	for (size_t i = 0; i < ARRAY_LEN(observers->observers); i++) {
		clients_free(TAKE(observers->observers[i].clients));
		if (observers->observers[i].call.request.at)
			observer_call(&observers->observers[i], NULL, "DELETE");
	}
}

bool observers_are_closed(const struct observers *observers)
{
	for (size_t i = 0; i < ARRAY_LEN(observers->observers); i++) {
		if (observers->observers[i].call.is_busy)
			return false;
	}
	return true;
}

void observers_fini(struct observers *observers)
{
	for (size_t i = 0; i < ARRAY_LEN(observers->observers); i++)
		drill_call_fini(&observers->observers[i].call);
}
