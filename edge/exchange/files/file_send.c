/* SPDX-License-Identifier: Apache-2.0
 *
 * file_send: sends a static file's head and body. A small file is sent by reference. A large one is
 * read in chunks as the client takes them: by splice(2) for a plaintext client, and otherwise into
 * blocks. The thread pool reads what is not in the page cache.
 *
 * The file is checked for changes after each chunk. If it was modified, the client sees a truncated
 * response, and never a mix of two versions.
 */
#include "edge/exchange/files/file_send.h"

#include <fcntl.h>
#include <sys/uio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	/* See docs/internals/proxy.md. */
	PIPE_MIN_BYTES = 64 * 1024,
	CHUNK_BLOCKS = 4, /* read at once */
	FILE_CHUNK_BYTES = CHUNK_BLOCKS * BLOCK_BYTES,
	MAX_FILE_CHUNKS = 8,       /* per loop iteration, so that a fast client starves no other */
	READAHEAD_BYTES = 1 << 20, /* read by the thread pool */
	RESIDENT_MS = 100, /* how long spliced pages are assumed to stay in the page cache */
	RETRY_MS = 10,
};

/* ---- the head ---- */

static int file_add_expires(struct exchange *x, struct http_head *head)
{
	const struct files_conf *conf = files_conf(x->route->files);
	struct span control = files_cache_control(x->route->files);
	char text[HTTP_DATE_BYTES + 1];
	int r = control.len ? http_head_add(head, HTTP_NAME_CACHE_CONTROL, control) : 0;

	if (r < 0 || !conf->expires_ms)
		return err_pass(r);
	struct span date = http_date(loop_wall_s(x->ctx->loop) + conf->expires_ms / 1000, text);
	date = arena_copy(x->arena, date);
	return date.at ? err_pass(http_head_add(head, HTTP_NAME_EXPIRES, date)) : err_new(-ENOBUFS);
}

static int file_select_encoding(struct exchange *x, struct http_head *head)
{
	struct file_send *sender = x->file;
	struct span coding;
	struct file *encoded =
		files_precompressed(x->route->files, sender->file, x->request, &coding);
	int r = sender->file->has_encoded
			? http_head_add(head, HTTP_NAME_VARY, SPAN_LIT("Accept-Encoding"))
			: 0;

	sender->body_file = encoded ? encoded : sender->file;
	if (r < 0 || !encoded)
		return err_pass(r);
	return err_pass(http_head_add_other(head, SPAN_LIT("Content-Encoding"), coding));
}

/* Builds the head for the whole file. */
static int file_build_head(struct exchange *x, struct http_head *head)
{
	const struct file *file = x->file->file;
	int r = http_head_init(head, x->arena);

	if (r == 0 && file->type.len)
		r = http_head_add(head, HTTP_NAME_CONTENT_TYPE, file->type);
	if (r == 0)
		r = file_select_encoding(x, head);
	if (r < 0)
		return err_pass(r);
	file = x->file->body_file;
	head->status = 200;
	head->reason = http_status_reason(200);
	head->version_major = 1;
	head->version_minor = 1;
	head->has_length = true;
	head->body_length = file->size;
	head->body = HTTP_BODY_LENGTH;
	r = http_head_add(head, HTTP_NAME_ETAG, span_str(file->etag));
	if (r == 0 && file->last_modified[0])
		r = http_head_add(head, HTTP_NAME_LAST_MODIFIED, span_str(file->last_modified));
	if (r == 0)
		r = http_head_add(head, HTTP_NAME_ACCEPT_RANGES, SPAN_LIT("bytes"));
	return r < 0 ? err_pass(r) : err_pass(file_add_expires(x, head));
}

static int file_select_range(struct exchange *x, struct http_head *head)
{
	struct file_send *sender = x->file;
	struct selection selection = { .kind = SELECTION_FULL };
	const struct selection_setup setup = {
		.request = x->request,
		.role = PRECONDITION_BY_ORIGIN,
		.now_s = loop_wall_s(x->ctx->loop),
		.seekable = true,
		.rng = &x->ctx->rng,
		.arena = x->arena,
	};
	int r = selection_is_requested(x->request) ? selection_apply(&setup, head, &selection) : 0;

	switch (selection.kind) {
	case SELECTION_FULL:
		sender->end = sender->body_file->size;
		break;
	case SELECTION_RANGE:
		sender->at = selection.range.first;
		sender->end = selection.range.last + 1;
		break;
	case SELECTION_RANGES:
		sender->parts = selection.parts;
		break;
	case SELECTION_EMPTY:
		break;
	}
	return err_pass(r);
}

/* Returns false if no body follows, or if the exchange has ended. */
static bool file_send_head(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct http_head *head = ARENA_NEW(x->arena, struct http_head);
	int r = head ? file_build_head(x, head) : err_new(-ENOBUFS);
	bool end = true;

	if (r == 0)
		r = file_select_range(x, head);
	if (r == 0 && x->request->method == HTTP_METHOD_HEAD)
		head->body = HTTP_BODY_NONE;
	if (r == 0) {
		end = head->body == HTTP_BODY_NONE || head->body_length == 0;
		r = exchange_send_head(x, head, end);
	}
	if (r < 0) {
		exchange_fail(x, REASON_MEMORY);
		return false;
	}
	sender->ended = end;
	return !end;
}

/* ---- read-ahead ---- */

/* The thread pool reads a range and discards it, which brings it into the page cache. */
struct readahead_job {
	struct file_job base;
	struct file *file; /* a reference */
	uint64_t from, end;
};

static void readahead_run(struct job *job)
{
	struct readahead_job *readahead = CONTAINER_OF(job, struct readahead_job, base.job);
	uint8_t bytes[FILE_CHUNK_BYTES];
	uint64_t at = readahead->from;
	ssize_t n = 1;

	while (n > 0 && at < readahead->end) {
		n = pread(readahead->file->fd, bytes, MIN(readahead->end - at, sizeof(bytes)),
			  (off_t)at);
		at += (uint64_t)MAX(n, 0);
	}
}

static void readahead_done(struct file_job *job, struct exchange *x)
{
	struct readahead_job *readahead = CONTAINER_OF(job, struct readahead_job, base);

	if (x)
		x->file->readahead_end = readahead->end;
	file_unref(readahead->file);
	free(readahead);
	if (x)
		exchange_resume(x, STEP_AGAIN);
}

static int readahead_submit(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct readahead_job *readahead = calloc(1, sizeof(*readahead));

	if (!readahead)
		return err_new(-ENOMEM);
	readahead->base.job.run = readahead_run;
	readahead->base.done = readahead_done;
	readahead->from = sender->at;
	readahead->end = sender->at + MIN(sender->end - sender->at, (uint64_t)READAHEAD_BYTES);
	readahead->file = file_ref(sender->body_file);
	int r = file_job_submit(x, &readahead->base);
	if (r < 0) {
		file_unref(readahead->file);
		free(readahead);
	}
	return err_pass(r);
}

/* ---- chunks ---- */

enum file_chunk_status { CHUNK_READ, CHUNK_WAITS };

/* A file system without RWF_NOWAIT also gives -EAGAIN. */
static ssize_t file_preadv(int fd, const struct iovec *iov, int n_iov, uint64_t at, int flags)
{
	ssize_t n = preadv2(fd, iov, n_iov, (off_t)at, flags);

	if (n >= 0)
		return n;
	return errno == EOPNOTSUPP ? -EAGAIN : -errno;
}

/* Reads into blocks on the chain. Returns 0 at the end of the file, or -ENOMEM without a block. */
static ssize_t file_read_blocks(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct slab *slab = x->ctx->slab;
	struct block *blocks[CHUNK_BLOCKS];
	struct iovec iov[CHUNK_BLOCKS];
	size_t max = slab_is_tight(slab) ? 1 : CHUNK_BLOCKS, len = 0;
	int n_blocks = 0;

	while ((size_t)n_blocks < max && len < sender->end - sender->at && !slab_is_scarce(slab) &&
	       (blocks[n_blocks] = slab_take(slab))) {
		size_t part = MIN(sender->end - sender->at - len, (uint64_t)BLOCK_BYTES);
		iov[n_blocks] = (struct iovec){ blocks[n_blocks]->bytes, part };
		len += part;
		n_blocks++;
	}
	int flags = sender->at + len <= sender->readahead_end ? 0 : RWF_NOWAIT;
	ssize_t n = n_blocks ? file_preadv(sender->body_file->fd, iov, n_blocks, sender->at, flags)
			     : -ENOMEM;
	size_t left = (size_t)MAX(n, 0);
	for (int i = 0; i < n_blocks; i++) {
		blocks[i]->len = (uint32_t)MIN(left, iov[i].iov_len);
		chain_push_block(&sender->body, blocks[i], 0, blocks[i]->len);
		left -= blocks[i]->len;
		block_unref(blocks[i]);
	}
	return n;
}

/* splice(2) has no RWF_NOWAIT, so this checks that both ends of the range are in the page cache. */
static bool file_probe_range(const struct file_send *sender, size_t len)
{
	uint8_t byte;
	const struct iovec iov = { &byte, 1 };
	int fd = sender->body_file->fd;

	return sender->at + len <= sender->readahead_end ||
	       (file_preadv(fd, &iov, 1, sender->at + len - 1, RWF_NOWAIT) != -EAGAIN &&
		file_preadv(fd, &iov, 1, sender->at, RWF_NOWAIT) != -EAGAIN);
}

/* Extending the range does not extend its lifetime. */
static void file_mark_resident(struct file *file, uint64_t from, uint64_t end, mono_t now)
{
	if (mono_before(now, file->resident.until) && from <= file->resident.end &&
	    end >= file->resident.from) {
		from = MIN(from, file->resident.from);
		end = MAX(end, file->resident.end);
	} else {
		file->resident.until = mono_add_ms(now, RESIDENT_MS);
	}
	file->resident.from = from;
	file->resident.end = end;
}

static ssize_t file_fill_pipe(const struct file_send *sender, struct splice_pipe *pipe, mono_t now)
{
	struct file *file = sender->body_file;
	size_t len = MIN(sender->end - sender->at, (uint64_t)pipe->max_bytes);
	off64_t at = (off64_t)sender->at;
	bool is_resident = mono_before(now, file->resident.until) &&
			   sender->at >= file->resident.from &&
			   sender->at + len <= file->resident.end;

	if (!is_resident && !file_probe_range(sender, len))
		return -EAGAIN;
	ssize_t n = splice(file->fd, &at, pipe->in, NULL, len, SPLICE_F_NONBLOCK | SPLICE_F_MOVE);
	if (n < 0)
		return -errno;
	pipe->bytes = (size_t)n;
	file_mark_resident(file, sender->at, sender->at + pipe->bytes, now);
	return n;
}

/* Bytes in the chain, such as a part's header, must be sent before a pipe. */
static bool file_can_splice(const struct exchange *x)
{
	const struct file_send *sender = x->file;

	return !sender->body_file->bytes && chain_empty(&sender->body) &&
	       sender->end - sender->at >= PIPE_MIN_BYTES && exchange_can_splice(x);
}

/* Appends the next chunk to the chain. */
static ssize_t file_append_chunk(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct file *file = sender->body_file;

	if (file->bytes) {
		size_t len = sender->end - sender->at;
		chain_push(&sender->body, (struct slice){ file->bytes + sender->at, (uint32_t)len,
							  &file_ref(file)->owner });
		return (ssize_t)len;
	}
	return file_read_blocks(x);
}

static enum file_chunk_status file_wait_chunk(struct exchange *x, ssize_t n)
{
	struct file_send *sender = x->file;

	if (n == -EAGAIN && readahead_submit(x) < 0)
		n = -ENOMEM;
	if (n == -EAGAIN)
		return CHUNK_WAITS;
	loop_timer_init(&sender->retry, x->ctx->loop, exchange_on_wakeup, x);
	loop_timer_set(&sender->retry, mono_add_ms(loop_now(x->ctx->loop), RETRY_MS));
	return CHUNK_WAITS;
}

/* Is the chunk just read from the same version of the file as the earlier ones? */
static bool file_chunk_is_valid(const struct exchange *x)
{
	const struct file *file = x->file->body_file;

	return file->bytes || file_is_unchanged(file, files_conf(x->route->files)->growing);
}

/* CHUNK_WAITS is also returned if the exchange has ended. */
static enum file_chunk_status file_read_chunk(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct splice_pipe *pipe = file_can_splice(x) ? splice_acquire(x->ctx->pipes) : NULL;
	ssize_t n =
		pipe ? file_fill_pipe(sender, pipe, loop_now(x->ctx->loop)) : file_append_chunk(x);
	bool is_valid = n > 0 && file_chunk_is_valid(x);

	if (!is_valid)
		splice_release(pipe);
	if (n == -EAGAIN || n == -ENOMEM)
		return file_wait_chunk(x, n);
	if (!is_valid) {
		exchange_fail(x, n < 0 ? REASON_FILE_FAILED : REASON_FILE_CHANGED);
		return CHUNK_WAITS;
	}
	sender->at += (uint64_t)n;
	return !pipe || exchange_send_pipe(x, pipe) ? CHUNK_READ : CHUNK_WAITS;
}

/* ---- the body ---- */

static void file_begin_part(struct file_send *sender)
{
	const struct range *range = NULL;
	struct span text;

	if (!sender->parts || !selection_next(sender->parts, &text, &range))
		return;
	chain_push(&sender->body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	sender->at = range ? range->first : 0;
	sender->end = range ? range->last + 1 : 0;
}

/* Returns false if the client has no more space, the body is complete or the exchange has ended. */
static bool file_push_body(struct exchange *x)
{
	struct file_send *sender = x->file;
	struct chain *body = &sender->body;
	bool end = sender->at == sender->end && (!sender->parts || sender->parts->ended);

	if (exchange_send_body(x, body, end) < 0) {
		exchange_fail(x, REASON_MEMORY);
		return false;
	}
	sender->ended = end && chain_empty(body);
	return chain_empty(body) && !end;
}

static void pump_file_body(struct exchange *x)
{
	struct file_send *sender = x->file;

	for (int i = 0; i < MAX_FILE_CHUNKS; i++) {
		if (chain_empty(&sender->body)) {
			if (sender->at == sender->end)
				file_begin_part(sender);
			if (sender->at < sender->end && file_read_chunk(x) == CHUNK_WAITS)
				return;
		}
		if (!file_push_body(x))
			return;
	}
	exchange_yield(x);
}

static void on_file_first_chunk(void *arg)
{
	struct exchange *x = arg;

	if (!x->is_local && !x->file->ended)
		exchange_on_wakeup(x);
}

/* The retry timer, a deferred task and the responder can each call this. */
static void pump_file(struct exchange *x)
{
	struct file_send *sender = x->file;

	if (sender->job || sender->ended || sender->first_chunk.queued)
		return;
	if (!x->head_sent && sender->file->size >= PIPE_MIN_BYTES &&
	    x->request->version_major == 1) {
		/* A pipe is written at once, so filling it joins the batch of socket writes. The
		 * task precedes the responder's, which would send the head alone. */
		sender->loop = x->ctx->loop;
		sender->first_chunk = (struct loop_task){ .fn = on_file_first_chunk, .arg = x };
		loop_defer_batched(sender->loop, &sender->first_chunk);
		(void)file_send_head(x);
	} else if (x->head_sent || file_send_head(x)) {
		pump_file_body(x);
	}
}

const struct response_source file_response_source = { .pump = pump_file };
