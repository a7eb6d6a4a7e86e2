/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log: the writer thread, the built-in formats, the sampling decision, and the buffering of
 * lines.
 *
 * A worker has one buffer for each writer. Its configurations share that buffer, because an old one
 * lives as long as its last request.
 */
#include "edge/log/access_log.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/log/log_fd_write.h"
#include "core/log/syslog_failure.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/log/variables.h"

/* ---- the writer thread ---- */

/* Chunks arrive by mailbox and are returned through an atomic flag. The stop request is the last
 * mail, so every earlier chunk is written. */

#define WRITER_KIND OBJ_KIND('a', 'l', 'o', 'w')
#define CHUNK_KIND  OBJ_KIND('a', 'l', 'o', 'c')

enum { WRITE_TIMEOUT_MS = SYSLOG_TIMEOUT_MS }; /* for pipes and syslog servers */

enum chunk_state {
	CHUNK_IDLE,      /* owned by the worker */
	CHUNK_BUSY,      /* held by the writer */
	CHUNK_ABANDONED, /* held by the writer, which frees it because the worker has dropped it */
};

/* Complete lines, each with its newline. A worker owns the chunk, except while it is being written.
 */
struct access_log_chunk {
	uint32_t kind;
	struct mail mail;
	struct access_log_writer *writer; /* borrowed; the last writer to get it */
	_Atomic int state;
	size_t len;
	uint8_t bytes[ACCESS_LOG_CHUNK_BYTES];
};

struct access_log_writer {
	uint32_t kind;
	_Atomic uint32_t n_refs;
	struct loop_thread thread;
	struct access_log_target target; /* .file is owned */
	struct log_file file;            /* .fd is -1 for syslog */
	struct syslog *syslog;           /* owned; NULL for a file */
	struct metric_block *metrics;    /* owned; the writer thread updates it */
};

static uint32_t count_lines(struct span lines)
{
	uint32_t n = 0;

	for (size_t i = 0; i < lines.len; i++)
		n += lines.at[i] == '\n';
	return n;
}

static const char *target_name(const struct access_log_target *target)
{
	if (target->to_syslog)
		return "syslog";
	return target->file ? target->file : "stderr";
}

/* Returns how many lines were lost. */
static uint32_t write_lines(struct access_log_writer *writer, struct span lines)
{
	int r = log_file_write(&writer->file, &lines);
	uint32_t n_lost = count_lines(lines);

	if (r < 0)
		LOG_WARN("access_log.write", kv_str("file", target_name(&writer->target)),
			 kv_uint("lost_lines", n_lost), kv_err(r));
	return n_lost;
}

static uint32_t send_lines(const struct access_log_writer *writer, struct span lines)
{
	uint32_t n_lost = syslog_send(writer->syslog, SYSLOG_INFO, SPAN_LIT("access"), lines);

	if (n_lost)
		LOG_WARN("access_log.syslog", kv_addr("server", &writer->target.syslog.server),
			 kv_uint("lost_lines", n_lost));
	return n_lost;
}

static void on_chunk_mail(struct mail *mail, bool dropped)
{
	struct access_log_chunk *chunk = CONTAINER_OF(mail, struct access_log_chunk, mail);

	MUST(chunk->kind == CHUNK_KIND);
	struct access_log_writer *writer = chunk->writer;
	if (!dropped) {
		struct span lines = span_of(chunk->bytes, chunk->len);
		uint32_t n_lost =
			writer->syslog ? send_lines(writer, lines) : write_lines(writer, lines);
		metric_add(writer->metrics, EDGE_METRIC_LOG_LINES_DROPPED, n_lost);
	}
	int busy = CHUNK_BUSY;
	chunk->len = 0;
	if (!atomic_compare_exchange_strong(&chunk->state, &busy, CHUNK_IDLE))
		OBJ_FREE(chunk);
}

/* NULL: no memory. */
static struct access_log_chunk *access_log_chunk_new(void)
{
	struct access_log_chunk *chunk = OBJ_NEW(struct access_log_chunk, CHUNK_KIND);

	if (chunk)
		chunk->mail.fn = on_chunk_mail;
	return chunk;
}

static bool access_log_chunk_is_free(const struct access_log_chunk *chunk)
{
	return atomic_load(&chunk->state) == CHUNK_IDLE;
}

/* Submits the chunk, which becomes free again once it is written. */
static void access_log_chunk_write(struct access_log_chunk *chunk, struct access_log_writer *writer)
{
	MUST(chunk->kind == CHUNK_KIND && access_log_chunk_is_free(chunk));
	chunk->writer = writer;
	atomic_store(&chunk->state, CHUNK_BUSY);
	mailbox_post(&writer->thread.mailbox, &chunk->mail);
}

/* Frees the chunk, or lets the writer free it if it is being written. */
static void access_log_chunk_drop(struct access_log_chunk *chunk)
{
	if (atomic_exchange(&chunk->state, CHUNK_ABANDONED) == CHUNK_IDLE)
		OBJ_FREE(chunk);
}

struct reopen_mail {
	struct mail mail;
	struct access_log_writer *writer;
};

static void on_reopen_mail(struct mail *mail, bool dropped)
{
	struct reopen_mail *request = CONTAINER_OF(mail, struct reopen_mail, mail);
	struct access_log_writer *writer = request->writer;

	free(request);
	if (dropped || !writer->target.file)
		return;
	struct log_file file;
	int r = log_file_open(writer->target.file, WRITE_TIMEOUT_MS, &file);
	if (r < 0) {
		LOG_ERROR("access_log.open", kv_str("file", writer->target.file), kv_err(r));
		return;
	}
	log_file_close(&writer->file);
	writer->file = file;
}

int access_log_writer_reopen(struct access_log_writer *writer)
{
	struct reopen_mail *request = calloc(1, sizeof(*request));

	if (!request)
		return err_new(-ENOMEM);
	request->mail.fn = on_reopen_mail;
	request->writer = writer;
	mailbox_post(&writer->thread.mailbox, &request->mail);
	return 0;
}

static int writer_open(struct access_log_writer *writer, const struct access_log_target *target)
{
	writer->target = *target;
	writer->target.file = NULL;
	if (target->file && !(writer->target.file = strdup(target->file)))
		return err_new(-ENOMEM);
	if (target->to_syslog)
		return err_pass(syslog_new(&target->syslog, "meridian-edge", WRITE_TIMEOUT_MS,
					   &writer->syslog));
	int r = log_file_open(target->file, WRITE_TIMEOUT_MS, &writer->file);
	if (!storage_is_unwritable(r))
		return err_pass(r);
	writer->file = log_file_deferred(writer->target.file, WRITE_TIMEOUT_MS);
	(void)write_lines(writer, SPAN_NONE); /* warns now, not at the first request */
	return 0;
}

int access_log_writer_new(const struct access_log_target *target,
			  struct access_log_writer **ret_writer)
{
	struct access_log_writer *writer = OBJ_NEW(struct access_log_writer, WRITER_KIND);

	if (!writer)
		return err_new(-ENOMEM);
	writer->n_refs = 1;
	writer->file.fd = -1;
	int r = writer_open(writer, target);
	if (r == 0)
		r = edge_metrics_new(&writer->metrics);
	if (r == 0)
		r = loop_thread_init(&writer->thread, "access-log", NULL, NULL);
	if (r == 0)
		r = loop_thread_start(&writer->thread);
	if (r < 0) {
		access_log_writer_stop(writer);
		access_log_writer_unref(writer);
		return err_pass(r);
	}
	*ret_writer = writer;
	return 0;
}

bool access_log_writer_is_for(const struct access_log_writer *writer,
			      const struct access_log_target *target)
{
	const struct access_log_target *current = &writer->target;

	if (current->to_syslog || target->to_syslog)
		return current->to_syslog && target->to_syslog &&
		       syslog_conf_eq(&current->syslog, &target->syslog);
	return current->file && target->file ? strcmp(current->file, target->file) == 0
					     : current->file == target->file;
}

struct access_log_writer *access_log_writer_ref(struct access_log_writer *writer)
{
	atomic_fetch_add(&writer->n_refs, 1);
	return writer;
}

bool access_log_writer_is_unused(const struct access_log_writer *writer)
{
	return atomic_load(&writer->n_refs) == 1;
}

void access_log_writer_set_configured(struct access_log_writer *writer, bool is_configured)
{
	if (writer->syslog)
		syslog_set_in_use(writer->syslog, is_configured);
}

void access_log_writer_stop(struct access_log_writer *writer)
{
	loop_thread_stop(&writer->thread);
	loop_thread_fini(&writer->thread);
	log_file_close(&writer->file);
	syslog_free(TAKE(writer->syslog));
	metric_block_free(TAKE(writer->metrics));
}

void access_log_writer_unref(struct access_log_writer *writer)
{
	if (!writer || atomic_fetch_sub(&writer->n_refs, 1) > 1)
		return;
	MUST(!writer->thread.loop && writer->file.fd < 0);
	free_drop(&writer->target.file);
	OBJ_FREE(writer);
}

/* ---- formats and sampling ---- */

enum { TEMPLATE_BYTES = 16 * 1024, RETERR_BYTES = 160 };

#define COMBINED_LINE                                                                              \
	"$client_address - $user [$time_log] \"$method $target $version\" $status "                \
	"$response_body_bytes \"$header_referer\" \"$header_user_agent\""

/* A sampled log appends `weight`, except in the combined format, which is fixed. */
static const struct {
	const char *line, *weight, *end;
} formats[] = {
	[ACCESS_LOG_COMBINED] = { COMBINED_LINE, "", "" },
	[ACCESS_LOG_TEXT] = { COMBINED_LINE
			      " host=\"$host\" rescue=$rescue service=$service guard=$guard "
			      "pool=$pool "
			      "origin=$origin "
			      "tries=$tries ms=$duration_ms first_byte_ms=$first_byte_ms "
			      "received=$request_body_bytes reason=$reason",
			      " weight=$log_weight", "" },
	[ACCESS_LOG_JSON] = { "{\"time\":\"$time\",\"client\":\"$client_address\",\"user\":"
			      "\"$user\",\"method\":\"$method\",\"scheme\":\"$scheme\","
			      "\"host\":\"$host\",\"target\":\"$target\","
			      "\"version\":\"$version\",\"status\":$status,"
			      "\"response_body_bytes\":$response_body_bytes,\"request_body_bytes\":"
			      "$request_body_bytes,\"duration_ms\":$duration_ms,\"first_byte_ms\":"
			      "$first_byte_ms,\"service\":\"$service\",\"guard\":\"$guard\","
			      "\"pool\":\"$pool\",\"rescue\":\"$rescue\","
			      "\"origin\":"
			      "\"$origin\",\"tries\":$tries,\"reason\":\"$reason\",\"referer\":"
			      "\"$header_referer\",\"user_agent\":\"$header_user_agent\",\"tls\":"
			      "\"$tls_version\",\"cache\":\"$cache_status\","
			      "\"cache_peer\":\"$cache_peer\","
			      "\"request_id\":\"$request_id\",\"trace_id\":\"$trace_id\","
			      "\"held_ms\":$held_ms",
			      ",\"weight\":$log_weight", "}" },
};

static int compile_log_template(struct access_log_rules *rules, char *reterr)
{
	const struct access_log_conf *conf = rules->conf;
	struct buf buf;

	buf_init(&buf, TEMPLATE_BYTES);
	buf_add_str(&buf, conf->template ? conf->template : formats[conf->format].line);
	if (!conf->template && conf->sample.one_in != 1)
		buf_add_str(&buf, formats[conf->format].weight);
	if (!conf->template)
		buf_add_str(&buf, formats[conf->format].end);
	buf_add_byte(&buf, '\n');
	int r = buf.failed ? err_new(-EINVAL) : 0;
	if (r < 0)
		snprintf(reterr, RETERR_BYTES, "longer than %d bytes", TEMPLATE_BYTES);
	else
		r = var_compile(edge_vars, buf_span(&buf), &rules->template, reterr);
	buf_fini(&buf);
	return err_pass(r);
}

static struct status_set always_logged_statuses(const struct access_log_sample_conf *sample)
{
	static const char *const errors[] = { "5xx" };

	return sample->always_set ? status_set_of(sample->always, sample->n_always)
				  : status_set_of(errors, ARRAY_LEN(errors));
}

int access_log_rules_init(struct access_log_rules *rules, const struct access_log_conf *conf,
			  char *reterr)
{
	bool is_json = conf->format == ACCESS_LOG_JSON;

	*rules = (struct access_log_rules){
		.conf = conf,
		.escape = is_json ? VALUE_ESCAPE_JSON : VALUE_ESCAPE_TEXT,
		.always = always_logged_statuses(&conf->sample),
		.redact = redact_of(&conf->redact),
	};
	int r = compile_log_template(rules, reterr);
	if (r < 0)
		return err_pass(r);
	if (!is_json)
		var_set_missing(rules->template, "-");
	return 0;
}

void access_log_rules_fini(struct access_log_rules *rules)
{
	var_free(TAKE(rules->template));
	access_log_writer_unref(TAKE(rules->writer));
}

bool access_log_rules_lack_weight(const struct access_log_rules *rules)
{
	const struct var_def *def;
	struct span rest;

	if (rules->conf->sample.one_in <= 1)
		return false;
	for (size_t i = 0; (def = var_at(rules->template, i, &rest)); i++) {
		if (strcmp(def->name, "log_weight") == 0)
			return false;
	}
	return true;
}

static bool logs_service(const struct access_log_conf *conf, const char *service)
{
	return conf->n_services == 0 || string_in(service, conf->services, conf->n_services);
}

/* A response that fails after its head was sent has a success status, so its reason counts too. */
static bool is_always_logged(const struct access_log_rules *rules, const struct request_info *info)
{
	int64_t slower_than_us = rules->conf->sample.slower_than_ms * 1000;

	return status_set_has(&rules->always, info->status) ||
	       status_set_has(&rules->always, reason_status(info->reason)) ||
	       (slower_than_us && info->duration_us > slower_than_us);
}

uint32_t access_log_weight(const struct access_log_rules *rules, const struct request_info *info,
			   uint64_t draw)
{
	uint32_t one_in = rules->conf->sample.one_in;

	if (!logs_service(rules->conf, info->service))
		return 0;
	if (one_in == 1 || is_always_logged(rules, info))
		return 1;
	return one_in && draw % one_in == 0 ? one_in : 0;
}

/* ---- buffering ---- */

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
	/* Only these lines have the fields, so that parsers of the other lines keep working. */
	if ((!info->cache_peer && !info->held_us) || rules->conf->format != ACCESS_LOG_TEXT ||
	    rules->conf->template || logs->line.failed)
		return;
	logs->line.len--; /* the newline */
	if (info->cache_peer)
		buf_printf(&logs->line, " cache=%s cache_peer=%s", info->cache ?: "-",
			   info->cache_peer);
	if (info->held_us)
		buf_printf(&logs->line, " held_ms=%.3f", (double)info->held_us / 1000);
	buf_add_byte(&logs->line, '\n');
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
