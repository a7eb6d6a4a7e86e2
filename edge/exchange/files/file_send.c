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
	PIPE_LEAST_BYTES = 64 * 1024,
	PIECE_BLOCKS = 4, /* read at once */
	PIECE_BYTES = PIECE_BLOCKS * BLOCK_BYTES,
	MAX_PIECES = 8,       /* per loop iteration, so that a fast client starves no other */
	WARM_BYTES = 1 << 20, /* read by the thread pool */
	RETRY_MS = 10,
};

/* ---- the head -------------------------------------------------------------------------------- */

static int expires_add(struct exchange *x, struct http_head *head)
{
	const struct files_conf *conf = files_conf(x->route->files);
	struct span control = files_cache_control(x->route->files);
	char text[HTTP_DATE_BYTES + 1];
	int r = control.len ? http_head_add(head, HTTP_NAME_CACHE_CONTROL, control) : 0;

	if (r < 0 || !conf->expires_ms)
		return err_pass(r);
	struct span date = http_date(loop_wall_s(x->env->loop) + conf->expires_ms / 1000, text);
	date = arena_copy(x->arena, date);
	return date.at ? err_pass(http_head_add(head, HTTP_NAME_EXPIRES, date)) : err_new(-ENOBUFS);
}

static int coding_add(struct exchange *x, struct http_head *head)
{
	struct file_send *sending = x->file;
	struct span coding;
	struct file *coded = files_coded(x->route->files, sending->file, x->request, &coding);
	int r = sending->file->is_coded
			? http_head_add(head, HTTP_NAME_VARY, SPAN_LIT("Accept-Encoding"))
			: 0;

	sending->body_of = coded ? coded : sending->file;
	if (r < 0 || !coded)
		return err_pass(r);
	return err_pass(http_head_add_other(head, SPAN_LIT("Content-Encoding"), coding));
}

/* Builds the head for the whole file. */
static int head_compose(struct exchange *x, struct http_head *head)
{
	const struct file *file = x->file->file;
	int r = http_head_init(head, x->arena);

	if (r == 0 && file->type.len)
		r = http_head_add(head, HTTP_NAME_CONTENT_TYPE, file->type);
	if (r == 0)
		r = coding_add(x, head);
	if (r < 0)
		return err_pass(r);
	file = x->file->body_of;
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
	return r < 0 ? err_pass(r) : err_pass(expires_add(x, head));
}

static int part_select(struct exchange *x, struct http_head *head)
{
	struct file_send *sending = x->file;
	struct selection selection = { .kind = SELECTION_WHOLE };
	const struct selection_setup setup = {
		.request = x->request,
		.judge = PRECONDITION_BY_ORIGIN,
		.now_s = loop_wall_s(x->env->loop),
		.goes_back = true,
		.rng = &x->env->rng,
		.arena = x->arena,
	};
	int r = selection_is_asked(x->request) ? selection_make(&setup, head, &selection) : 0;

	switch (selection.kind) {
	case SELECTION_WHOLE:
		sending->end = sending->body_of->size;
		break;
	case SELECTION_RANGE:
		sending->at = selection.range.first;
		sending->end = selection.range.last + 1;
		break;
	case SELECTION_RANGES:
		sending->parts = selection.parts;
		break;
	case SELECTION_EMPTY:
		break;
	}
	return err_pass(r);
}

/* Returns false if no body follows, or if the exchange has ended. */
static bool head_send(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct http_head *head = ARENA_NEW(x->arena, struct http_head);
	int r = head ? head_compose(x, head) : err_new(-ENOBUFS);
	bool end = true;

	if (r == 0)
		r = part_select(x, head);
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
	sending->ended = end;
	return !end;
}

/* ---- read-ahead ---- */

/* The thread pool reads a range and discards it, which brings it into the page cache. */
struct warm_errand {
	struct file_errand base;
	struct file *file; /* a reference */
	uint64_t from, end;
};

static void warm_run(struct errand *errand)
{
	struct warm_errand *warm = CONTAINER_OF(errand, struct warm_errand, base.errand);
	uint8_t bytes[PIECE_BYTES];
	uint64_t at = warm->from;
	ssize_t n = 1;

	while (n > 0 && at < warm->end) {
		n = pread(warm->file->fd, bytes, MIN(warm->end - at, sizeof(bytes)), (off_t)at);
		at += (uint64_t)MAX(n, 0);
	}
}

static void warm_done(struct file_errand *errand, struct exchange *x)
{
	struct warm_errand *warm = CONTAINER_OF(errand, struct warm_errand, base);

	if (x)
		x->file->warm_end = warm->end;
	file_unref(warm->file);
	free(warm);
	if (x)
		exchange_resume(x, STEP_AGAIN);
}

static int warm_send(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct warm_errand *warm = calloc(1, sizeof(*warm));

	if (!warm)
		return err_new(-ENOMEM);
	warm->base.errand.run = warm_run;
	warm->base.done = warm_done;
	warm->from = sending->at;
	warm->end = sending->at + MIN(sending->end - sending->at, (uint64_t)WARM_BYTES);
	warm->file = file_ref(sending->body_of);
	int r = file_errand_send(x, &warm->base);
	if (r < 0) {
		file_unref(warm->file);
		free(warm);
	}
	return err_pass(r);
}

/* ---- chunks ---- */

enum piece { PIECE_READ, PIECE_WAITS };

/* Returns -EAGAIN instead of blocking, unless the range was just read ahead. */
static ssize_t bytes_read(const struct file_send *sending, const struct iovec *iov, int n_iov,
			  size_t len)
{
	bool warm = sending->at + len <= sending->warm_end;
	ssize_t n = preadv2(sending->body_of->fd, iov, n_iov, (off_t)sending->at,
			    warm ? 0 : RWF_NOWAIT);

	if (n >= 0)
		return n;
	return errno == EOPNOTSUPP ? -EAGAIN : -errno;
}

/* Reads into blocks on the chain. Returns 0 at the end of the file, or -ENOMEM without a block. */
static ssize_t blocks_read(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct slab *slab = x->env->slab;
	struct block *blocks[PIECE_BLOCKS];
	struct iovec iov[PIECE_BLOCKS];
	size_t max = slab_is_tight(slab) ? 1 : PIECE_BLOCKS, len = 0;
	int n_blocks = 0;

	while ((size_t)n_blocks < max && len < sending->end - sending->at &&
	       !slab_is_scarce(slab) && (blocks[n_blocks] = slab_take(slab))) {
		size_t part = MIN(sending->end - sending->at - len, (uint64_t)BLOCK_BYTES);
		iov[n_blocks] = (struct iovec){ blocks[n_blocks]->bytes, part };
		len += part;
		n_blocks++;
	}
	ssize_t n = n_blocks ? bytes_read(sending, iov, n_blocks, len) : -ENOMEM;
	size_t left = (size_t)MAX(n, 0);
	for (int i = 0; i < n_blocks; i++) {
		blocks[i]->len = (uint32_t)MIN(left, iov[i].iov_len);
		chain_push_block(&sending->body, blocks[i], 0, blocks[i]->len);
		left -= blocks[i]->len;
		block_unref(blocks[i]);
	}
	return n;
}

/* splice(2) has no RWF_NOWAIT, so first check that both ends of the range are in the page cache. */
static ssize_t pipe_fill(const struct file_send *sending, struct splice_pipe *pipe)
{
	size_t len = MIN(sending->end - sending->at, (uint64_t)pipe->max_bytes);
	struct file_send last = *sending;
	uint8_t byte;
	const struct iovec iov = { &byte, 1 };
	off64_t at = (off64_t)sending->at;

	last.at += len - 1;
	if (sending->at + len > sending->warm_end && (bytes_read(&last, &iov, 1, 1) == -EAGAIN ||
						      bytes_read(sending, &iov, 1, 1) == -EAGAIN))
		return -EAGAIN;
	ssize_t n = splice(sending->body_of->fd, &at, pipe->in, NULL, len,
			   SPLICE_F_NONBLOCK | SPLICE_F_MOVE);
	pipe->bytes = (size_t)MAX(n, 0);
	return n < 0 ? -errno : n;
}

/* Bytes in the chain, such as a part's header, must be sent before a pipe. */
static bool pipe_may_do(const struct exchange *x)
{
	const struct file_send *sending = x->file;

	return !sending->body_of->bytes && chain_empty(&sending->body) &&
	       sending->end - sending->at >= PIPE_LEAST_BYTES && exchange_can_splice(x);
}

/* Appends the next chunk to the chain. */
static ssize_t piece_take(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct file *file = sending->body_of;

	if (file->bytes) {
		size_t len = sending->end - sending->at;
		chain_push(&sending->body, (struct slice){ file->bytes + sending->at, (uint32_t)len,
							   &file_ref(file)->owner });
		return (ssize_t)len;
	}
	return blocks_read(x);
}

static void on_retry(void *arg)
{
	exchange_resume(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND), STEP_AGAIN);
}

static enum piece piece_wait(struct exchange *x, ssize_t n)
{
	struct file_send *sending = x->file;

	if (n == -EAGAIN && warm_send(x) < 0)
		n = -ENOMEM;
	if (n == -EAGAIN)
		return PIECE_WAITS;
	loop_timer_init(&sending->retry, x->env->loop, on_retry, x);
	loop_timer_set(&sending->retry, mono_add_ms(loop_now(x->env->loop), RETRY_MS));
	return PIECE_WAITS;
}

/* Is the chunk just read from the same version of the file as the earlier ones? */
static bool piece_is_good(const struct exchange *x)
{
	const struct file *file = x->file->body_of;

	return file->bytes || file_is_unchanged(file, files_conf(x->route->files)->growing);
}

/* CHUNK_WAITS is also returned if the exchange has ended. */
static enum piece piece_read(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct splice_pipe *pipe = pipe_may_do(x) ? splice_take(x->env->pipes) : NULL;
	ssize_t n = pipe ? pipe_fill(sending, pipe) : piece_take(x);
	bool is_valid = n > 0 && piece_is_good(x);

	if (!is_valid)
		splice_give(pipe);
	if (n == -EAGAIN || n == -ENOMEM)
		return piece_wait(x, n);
	if (!is_valid) {
		exchange_fail(x, n < 0 ? REASON_FILE_FAILED : REASON_FILE_CHANGED);
		return PIECE_WAITS;
	}
	sending->at += (uint64_t)n;
	return !pipe || exchange_send_pipe(x, pipe) ? PIECE_READ : PIECE_WAITS;
}

/* ---- the body -------------------------------------------------------------------------------- */

static void part_begin(struct file_send *sending)
{
	const struct range *range = NULL;
	struct span text;

	if (!sending->parts || !selection_next(sending->parts, &text, &range))
		return;
	chain_push(&sending->body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	sending->at = range ? range->first : 0;
	sending->end = range ? range->last + 1 : 0;
}

/* Returns false if the client has no more space, the body is complete or the exchange has ended. */
static bool body_push(struct exchange *x)
{
	struct file_send *sending = x->file;
	struct chain *body = &sending->body;
	bool end = sending->at == sending->end && (!sending->parts || sending->parts->ended);

	if (exchange_send_body(x, body, end) < 0) {
		exchange_fail(x, REASON_MEMORY);
		return false;
	}
	sending->ended = end && chain_empty(body);
	return chain_empty(body) && !end;
}

static void body_pump(struct exchange *x)
{
	struct file_send *sending = x->file;

	for (int i = 0; i < MAX_PIECES; i++) {
		if (chain_empty(&sending->body)) {
			if (sending->at == sending->end)
				part_begin(sending);
			if (sending->at < sending->end && piece_read(x) == PIECE_WAITS)
				return;
		}
		if (!body_push(x))
			return;
	}
	exchange_yield(x);
}

static void pump_file(struct exchange *x)
{
	/* The retry timer, a deferred task and the responder can each call this. */
	if (!x->file->errand && !x->file->ended && (x->begun || head_send(x)))
		body_pump(x);
}

const struct response_source file_source = { .pump = pump_file };
