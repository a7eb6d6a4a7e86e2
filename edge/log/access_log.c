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

#define LOGS_KIND   OBJ_KIND('a', 'l', 'o', 'g')
#define BUFFER_KIND OBJ_KIND('a', 'l', 'o', 's')

enum {
	LINE_MAX_BYTES = 32 * 1024,
	CUT_VALUE_BYTES = 256, /* the limit on each value in an overlong line */
	SCRATCH_MAX_BYTES = 1024 * 1024,
	N_CHUNKS = 4,
	FLUSH_MS = 500,
};

struct line_buffer {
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
	struct line_buffer *buffers[]; /* one reference for each of the rules */
};

static void submit_chunk(struct line_buffer *buffer)
{
	struct access_log_chunk *chunk = TAKE(buffer->current);

	loop_timer_stop(&buffer->flush);
	if (chunk && chunk->len)
		access_log_chunk_write(chunk, buffer->writer);
}

static bool writer_is_busy(const struct line_buffer *buffer)
{
	for (size_t i = 0; i < N_CHUNKS; i++) {
		if (!access_log_chunk_is_free(buffer->chunks[i]))
			return true;
	}
	return false;
}

static void flush_later(struct line_buffer *buffer)
{
	loop_timer_set(&buffer->flush, mono_add_ms(loop_now(buffer->loop), FLUSH_MS));
}

/* While the writer is blocked on a disk or a server, the current chunk keeps filling. Otherwise a
 * few lines would use up all chunks. */
static void on_access_log_flush(void *arg)
{
	struct line_buffer *buffer = OBJ_CAST(struct line_buffer, arg, BUFFER_KIND);

	if (writer_is_busy(buffer))
		flush_later(buffer);
	else
		submit_chunk(buffer);
}

static void line_buffer_unref(struct line_buffer *buffer)
{
	if (!buffer || --buffer->n_refs > 0)
		return;
	submit_chunk(buffer);
	for (size_t i = 0; i < N_CHUNKS && buffer->chunks[i]; i++)
		access_log_chunk_drop(buffer->chunks[i]);
	OBJ_FREE(buffer);
}

static struct line_buffer *line_buffer_new(struct access_log_writer *writer, struct loop *loop)
{
	struct line_buffer *buffer = OBJ_NEW(struct line_buffer, BUFFER_KIND);

	if (!buffer)
		return NULL;
	buffer->n_refs = 1;
	buffer->writer = writer;
	buffer->loop = loop;
	loop_timer_init(&buffer->flush, loop, on_access_log_flush, buffer);
	for (size_t i = 0; i < N_CHUNKS; i++) {
		buffer->chunks[i] = access_log_chunk_new();
		if (!buffer->chunks[i]) {
			line_buffer_unref(buffer);
			return NULL;
		}
	}
	return buffer;
}

static struct access_log_chunk *find_idle_chunk(const struct line_buffer *buffer)
{
	for (size_t i = 0; i < N_CHUNKS; i++) {
		if (access_log_chunk_is_free(buffer->chunks[i]))
			return buffer->chunks[i];
	}
	return NULL;
}

/* Returns a chunk with space for `len` bytes, or NULL if the writer is too slow. */
static struct access_log_chunk *chunk_with_space(struct line_buffer *buffer, size_t len)
{
	if (buffer->current && ACCESS_LOG_CHUNK_BYTES - buffer->current->len < len)
		submit_chunk(buffer);
	if (!buffer->current)
		buffer->current = find_idle_chunk(buffer);
	if (buffer->current && buffer->current->len == 0)
		flush_later(buffer);
	return buffer->current;
}

static void format_access_line(struct access_logs *logs, const struct access_log_rules *rules,
			       struct request_info *info)
{
	buf_reset(&logs->line);
	arena_reset(&logs->scratch);
	var_expand_into(rules->template, info, &logs->scratch, &logs->line);
}

static void add_access_line(struct access_logs *logs, size_t i, struct request_info *info)
{
	const struct access_log_rules *rules = &logs->rules[i];

	info->escape = rules->escape;
	info->redact = &rules->redact;
	info->max_value_bytes = 0;
	format_access_line(logs, rules, info);
	if (logs->line.failed) { /* an oversized request must not escape the log */
		info->max_value_bytes = CUT_VALUE_BYTES;
		format_access_line(logs, rules, info);
	}
	struct span line = buf_span(&logs->line);
	struct access_log_chunk *chunk =
		logs->line.failed ? NULL : chunk_with_space(logs->buffers[i], line.len);
	if (!chunk) {
		metric_add(logs->metrics, EDGE_METRIC_LOG_LINES_DROPPED, 1);
		return;
	}
	memcpy(chunk->bytes + chunk->len, line.at, line.len);
	chunk->len += line.len;
	metric_add(logs->metrics, EDGE_METRIC_LOG_LINES, 1);
}

void access_logs_add(struct access_logs *logs, struct request_info *info)
{
	MUST(logs->kind == LOGS_KIND);
	uint64_t draw = rng_u64(&logs->rng);
	for (size_t i = 0; i < logs->n; i++) {
		info->log_weight = access_log_weight(&logs->rules[i], info, draw);
		if (info->log_weight)
			add_access_line(logs, i, info);
	}
}

static struct line_buffer *line_buffer_find(const struct access_logs *logs,
					    const struct access_log_writer *writer)
{
	for (size_t i = 0; logs && i < logs->n; i++) {
		if (logs->buffers[i] && logs->buffers[i]->writer == writer)
			return logs->buffers[i];
	}
	return NULL;
}

int access_logs_new(const struct access_log_rules *rules, size_t n_rules,
		    const struct access_logs *before, struct loop *loop,
		    struct metric_block *metrics, struct access_logs **ret_logs)
{
	struct access_logs *logs =
		calloc(1, sizeof(*logs) + n_rules * sizeof(struct line_buffer *));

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
		struct line_buffer *buffer = line_buffer_find(logs, rules[i].writer);
		if (!buffer)
			buffer = line_buffer_find(before, rules[i].writer);
		if (buffer)
			buffer->n_refs++;
		else
			buffer = line_buffer_new(rules[i].writer, loop);
		if (!buffer) {
			access_logs_free(logs);
			return err_new(-ENOMEM);
		}
		logs->buffers[i] = buffer;
	}
	*ret_logs = logs;
	return 0;
}

void access_logs_free(struct access_logs *logs)
{
	if (!logs)
		return;
	for (size_t i = 0; i < logs->n; i++)
		line_buffer_unref(logs->buffers[i]);
	arena_fini(&logs->scratch);
	buf_fini(&logs->line);
	OBJ_FREE(logs);
}
