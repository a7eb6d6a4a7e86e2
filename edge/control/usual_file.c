/* SPDX-License-Identifier: Apache-2.0
 *
 * usual_file: saves what is usual for each service (usual.json), so that an edge that restarts
 * during a fault does not take the fault as normal. Each kind is an array: its key, the number of
 * answers, the mean time in microseconds, and the odd responses in a million.
 */
#include <math.h>

#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "edge/control/control_priv.h"

/* A new process saves after 8 s, 16 s and so on, because it learns the most at first. */
enum { FIRST_SAVE_S = 8, SAVE_EVERY_S = 512, MAX_FILE_BYTES = 64 * 1024 * 1024 };
#define MILLION 1e6

static bool usual_file_path(const struct edge_control *control, char *ret_path)
{
	const struct edge_conf *edge = control->env.initial->edge;
	const char *dir = edge->state_folder ?: edge->cluster.conf.identity;

	return dir && small_file_path(dir, "usual.json", ret_path) == 0;
}

static void usual_file_restore(struct usual *usual, const json_t *kinds)
{
	JSON_EACH (kind, kinds) {
		double fields[4];

		for (size_t i = 0; i < ARRAY_LEN(fields); i++)
			fields[i] = fmin(fmax(json_number_value(json_array_get(kind, i)), 0),
					 UINT32_MAX);
		usual_restore(usual, (struct usual_kind){
					     .key = (uint32_t)fields[0],
					     .n_answers = (uint16_t)fmin(fields[1], UINT16_MAX),
					     .mean_ms = (float)(fields[2] / MS_PER_S),
					     .odd_share = (float)fmin(fields[3] / MILLION, 1),
				     });
	}
}

void edge_usual_load(struct edge_control *control)
{
	const struct edge_conf *edge = control->env.config->edge;
	char path[SMALL_FILE_PATH_MAX], why[160];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	if (!usual_file_path(control, path) || state_file_load(&state_json_cache, path, &text) < 0)
		return;
	CLEANUP(json_drop)
	json_t *root = json_from(buf_span(&text), MAX_FILE_BYTES, why, sizeof(why));
	for (size_t i = 0; i < edge->n_services; i++) {
		const char *name = edge->services[i].name;
		const json_t *kinds = json_object_get(json_object_get(root, "services"), name);
		struct usual *usual =
			kinds ? outcome_windows_usual(&control->outcomes.windows, name, true)
			      : NULL;

		if (usual)
			usual_file_restore(usual, kinds);
	}
}

static void usual_file_add(struct buf *text, const struct usual_kind *kind, const char *before)
{
	buf_printf(text, "%s[%u,%u,%.0f,%.0f]", before, kind->key, kind->n_answers,
		   (double)kind->mean_ms * MS_PER_S, (double)kind->odd_share * MILLION);
}

/* Returns the number of services. */
static size_t usual_file_encode(struct edge_control *control, struct buf *text)
{
	const struct edge_conf *edge = control->env.config->edge;
	size_t n = 0;

	buf_add_str(text, "{\"version\":1,\"services\":{");
	for (size_t i = 0; i < edge->n_services; i++) {
		const char *name = edge->services[i].name;
		const struct usual *usual =
			outcome_windows_usual(&control->outcomes.windows, name, false);

		if (!usual || !usual_is_settled(&usual->any))
			continue;
		CLEANUP(json_drop) json_t *key = json_string(name);
		buf_add_str(text, n++ ? "," : "");
		json_into(text, key);
		usual_file_add(text, &usual->any, ":[");
		for (size_t k = 0; k < USUAL_KINDS; k++) {
			if (usual_is_settled(&usual->kinds[k]))
				usual_file_add(text, &usual->kinds[k], ",");
		}
		buf_add_str(text, "]");
	}
	buf_add_str(text, "}}\n");
	return n;
}

void edge_usual_save(struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	if (!control->daemon.has_successor && usual_file_path(control, path) &&
	    usual_file_encode(control, &text))
		state_file_submit_bytes(&state_json_cache, path, &text);
	else
		buf_fini(&text);
}

void edge_usual_tick(struct edge_control *control)
{
	uint32_t second = control->outcomes.windows.second;

	if (second % SAVE_EVERY_S == 0 || (second >= FIRST_SAVE_S && !(second & (second - 1))))
		edge_usual_save(control);
}
