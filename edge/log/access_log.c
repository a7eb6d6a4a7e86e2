/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log: a worker has one buffer for each writer. Its configurations share that buffer,
 * because an old one lives as long as its last request.
 */
#include "edge/log/access_log.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "edge/http/edge_metrics.h"

#define LOGS_KIND  OBJ_KIND('a', 'l', 'o', 'g')
#define SHEET_KIND OBJ_KIND('a', 'l', 'o', 's')

enum {
	LINE_MAX_BYTES = 32 * 1024,
	CUT_VALUE_BYTES = 256, /* the limit on each value in an overlong line */
	SCRATCH_MAX_BYTES = 1024 * 1024,
	N_CHUNKS = 4,
	FLUSH_MS = 500,
};

struct sheet {
	uint32_t kind, n_refs;
	struct access_log_writer *writer; /* borrowed from the rules */
	struct loop *loop;
	struct loop_timer flush;
	struct access_log_chunk *chunks[N_CHUNKS]; /* owned */
	struct access_log_chunk *current;          /* the idle chunk being filled, or NULL */
};

struct access_logs {
	uint32_t kind;
	const struct access_log_rules *rules; /* borrowed */
	size_t n;
	struct metric_block *metrics;
	struct rng rng;
	struct arena scratch; /* for the values of one line's variables */
	struct buf line;
	struct sheet *sheets[]; /* one reference for each of the rules */
};

static void hand_over(struct sheet *sheet)
{
	struct access_log_chunk *chunk = TAKE(sheet->current);

	loop_timer_stop(&sheet->flush);
	if (chunk && chunk->len)
		access_log_chunk_write(chunk, sheet->writer);
}

static bool writer_is_busy(const struct sheet *sheet)
{
	for (size_t i = 0; i < N_CHUNKS; i++) {
		if (!access_log_chunk_is_free(sheet->chunks[i]))
			return true;
	}
	return false;
}

static void flush_later(struct sheet *sheet)
{
	loop_timer_set(&sheet->flush, mono_add_ms(loop_now(sheet->loop), FLUSH_MS));
}

/* While the writer is blocked on a disk or a server, the current chunk keeps filling. Otherwise a
 * few lines would use up all chunks. */
static void on_flush(void *arg)
{
	struct sheet *sheet = OBJ_CAST(struct sheet, arg, SHEET_KIND);

	if (writer_is_busy(sheet))
		flush_later(sheet);
	else
		hand_over(sheet);
}

static void sheet_unref(struct sheet *sheet)
{
	if (!sheet || --sheet->n_refs > 0)
		return;
	hand_over(sheet);
	for (size_t i = 0; i < N_CHUNKS && sheet->chunks[i]; i++)
		access_log_chunk_drop(sheet->chunks[i]);
	OBJ_FREE(sheet);
}

static struct sheet *sheet_new(struct access_log_writer *writer, struct loop *loop)
{
	struct sheet *sheet = OBJ_NEW(struct sheet, SHEET_KIND);

	if (!sheet)
		return NULL;
	sheet->n_refs = 1;
	sheet->writer = writer;
	sheet->loop = loop;
	loop_timer_init(&sheet->flush, loop, on_flush, sheet);
	for (size_t i = 0; i < N_CHUNKS; i++) {
		sheet->chunks[i] = access_log_chunk_new();
		if (!sheet->chunks[i]) {
			sheet_unref(sheet);
			return NULL;
		}
	}
	return sheet;
}

static struct access_log_chunk *chunk_free(const struct sheet *sheet)
{
	for (size_t i = 0; i < N_CHUNKS; i++) {
		if (access_log_chunk_is_free(sheet->chunks[i]))
			return sheet->chunks[i];
	}
	return NULL;
}

/* Returns a chunk with space for `len` bytes, or NULL if the writer is too slow. */
static struct access_log_chunk *chunk_with_room(struct sheet *sheet, size_t len)
{
	if (sheet->current && ACCESS_LOG_CHUNK_BYTES - sheet->current->len < len)
		hand_over(sheet);
	if (!sheet->current)
		sheet->current = chunk_free(sheet);
	if (sheet->current && sheet->current->len == 0)
		flush_later(sheet);
	return sheet->current;
}

static void line_write(struct access_logs *logs, const struct access_log_rules *rules,
		       struct facts *facts)
{
	buf_empty(&logs->line);
	arena_empty(&logs->scratch);
	var_expand_into(rules->template, facts, &logs->scratch, &logs->line);
}

static void line_add(struct access_logs *logs, size_t i, struct facts *facts)
{
	const struct access_log_rules *rules = &logs->rules[i];

	facts->escape = rules->escape;
	facts->scrub = &rules->scrub;
	facts->max_value_bytes = 0;
	line_write(logs, rules, facts);
	if (logs->line.failed) { /* an oversized request must not escape the log */
		facts->max_value_bytes = CUT_VALUE_BYTES;
		line_write(logs, rules, facts);
	}
	struct span line = buf_span(&logs->line);
	struct access_log_chunk *chunk =
		logs->line.failed ? NULL : chunk_with_room(logs->sheets[i], line.len);
	if (!chunk) {
		metric_add(logs->metrics, EDGE_METRIC_LOG_LINES_DROPPED, 1);
		return;
	}
	memcpy(chunk->bytes + chunk->len, line.at, line.len);
	chunk->len += line.len;
	metric_add(logs->metrics, EDGE_METRIC_LOG_LINES, 1);
}

void access_logs_add(struct access_logs *logs, struct facts *facts)
{
	MUST(logs->kind == LOGS_KIND);
	uint64_t draw = rng_u64(&logs->rng);
	for (size_t i = 0; i < logs->n; i++) {
		facts->log_weight = access_log_weight(&logs->rules[i], facts, draw);
		if (facts->log_weight)
			line_add(logs, i, facts);
	}
}

static struct sheet *sheet_of(const struct access_logs *logs,
			      const struct access_log_writer *writer)
{
	for (size_t i = 0; logs && i < logs->n; i++) {
		if (logs->sheets[i] && logs->sheets[i]->writer == writer)
			return logs->sheets[i];
	}
	return NULL;
}

int access_logs_new(const struct access_log_rules *rules, size_t n_rules,
		    const struct access_logs *before, struct loop *loop,
		    struct metric_block *metrics, struct access_logs **ret_logs)
{
	struct access_logs *logs = calloc(1, sizeof(*logs) + n_rules * sizeof(struct sheet *));

	if (!logs)
		return err_new(-ENOMEM);
	logs->kind = LOGS_KIND;
	logs->rules = rules;
	logs->n = n_rules;
	logs->metrics = metrics;
	rng_seed_os(&logs->rng);
	arena_init(&logs->scratch, SCRATCH_MAX_BYTES);
	buf_init(&logs->line, LINE_MAX_BYTES);
	for (size_t i = 0; i < n_rules; i++) {
		struct sheet *sheet = sheet_of(logs, rules[i].writer);
		if (!sheet)
			sheet = sheet_of(before, rules[i].writer);
		if (sheet)
			sheet->n_refs++;
		else
			sheet = sheet_new(rules[i].writer, loop);
		if (!sheet) {
			access_logs_free(logs);
			return err_new(-ENOMEM);
		}
		logs->sheets[i] = sheet;
	}
	*ret_logs = logs;
	return 0;
}

void access_logs_free(struct access_logs *logs)
{
	if (!logs)
		return;
	for (size_t i = 0; i < logs->n; i++)
		sheet_unref(logs->sheets[i]);
	arena_fini(&logs->scratch);
	buf_fini(&logs->line);
	OBJ_FREE(logs);
}
