/* SPDX-License-Identifier: Apache-2.0
 *
 * usual_file: each kind is an array: its key, the number of answers, the mean time in microseconds,
 * and the odd responses in a million.
 */
#include "edge/control/usual_file.h"

#include <math.h>

#include "core/base/obj.h"
#include "core/state/saved_state.h"

#define MILLION 1e6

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

static int usual_file_decode(void *arg, struct span bytes)
{
	const struct usual_file *file = arg;
	const struct edge_conf *edge = file->env->config->edge;
	char why[160];
	CLEANUP(json_drop) json_t *root = json_from(bytes, bytes.len, why, sizeof(why));

	for (size_t i = 0; i < edge->n_services; i++) {
		const char *name = edge->services[i].name;
		const json_t *kinds = json_object_get(json_object_get(root, "services"), name);
		struct usual *usual =
			kinds ? outcome_windows_usual(file->windows, name, true) : NULL;

		if (usual)
			usual_file_restore(usual, kinds);
	}
	return 0;
}

static void usual_file_add(struct buf *text, const struct usual_kind *kind, const char *before)
{
	buf_printf(text, "%s[%u,%u,%.0f,%.0f]", before, kind->key, kind->n_answers,
		   (double)kind->mean_ms * MS_PER_S, (double)kind->odd_share * MILLION);
}

static bool usual_file_encode(void *arg, struct buf *text)
{
	const struct usual_file *file = arg;
	const struct edge_conf *edge = file->env->config->edge;
	size_t n = 0;

	buf_add_str(text, "{\"version\":1,\"services\":{");
	for (size_t i = 0; i < edge->n_services; i++) {
		const char *name = edge->services[i].name;
		const struct usual *usual = outcome_windows_usual(file->windows, name, false);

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
	return n > 0;
}

/* A new process saves more often, because it learns the most at first. */
static struct saved_state usual_state = {
	.name = "usual.json",
	.file = &state_json_cache,
	.max_bytes = 64 << 20,
	.first_period_ms = 8000,
	.period_ms = 512000,
	.encode = usual_file_encode,
	.decode = usual_file_decode,
};

void usual_file_open(struct usual_file *file)
{
	(void)saved_state_open(&usual_state, file);
}

void usual_file_close(void)
{
	saved_state_close(&usual_state);
}
