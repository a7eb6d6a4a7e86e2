/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_writer: the thread that opens the disk cache, executes queued writes, and turns the store
 * off after an error and on again.
 *
 * Work runs in batches. A batch's puts become visible once all its bytes are written, and one
 * fdatasync confirms its drops. Any error closes the store; unconfirmed drops wait for the
 * reopening.
 */
#include "edge/cache/disk/disk_priv.h"

#include <sys/stat.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

#define BATCH_BYTES (UINT64_C(8) * 1024 * 1024)
enum {
	LOCK_RETRY_MS = 50,
	RETRY_DOUBLINGS = 6,
	STABLE_UPTIME_MS = 60 * 1000, /* after this much uptime the retry delay is reset */
};

/* Takes up to DISK_BATCH_OPS operations, or until BATCH_BYTES. The lock must be held. */
static void disk_batch_take(struct disk *disk)
{
	uint64_t bytes = 0;
	struct disk_op *op;

	for (unsigned n = 0; n < DISK_BATCH_OPS && bytes < BATCH_BYTES; n++) {
		op = STAILQ_FIRST(&disk->ops);
		if (!op)
			break;
		STAILQ_REMOVE_HEAD(&disk->ops, link);
		STAILQ_INSERT_TAIL(&disk->batch, op, link);
		bytes += op->charge;
	}
}

static bool put_is_cancelled(struct disk *disk, const struct disk_op *op)
{
	pthread_mutex_lock(&disk->lock);
	bool dead = op->cancelled;
	pthread_mutex_unlock(&disk->lock);
	return dead || op->record.seq < atomic_load(&disk->floor);
}

/* Detects a deleted directory, whose open files would still accept writes. */
static int disk_dir_check(const struct disk *disk)
{
	struct stat st;

	if (fstat(disk->lock_fd, &st) < 0)
		return err_new(-errno);
	return st.st_nlink == 0 ? err_new(-ENOENT) : 0;
}

static int disk_write_put(struct disk *disk, struct disk_op *op)
{
	const struct disk_id *id = &op->record.id;
	uint64_t need = disk_record_bytes((uint32_t)op->record.head.len, op->body_bytes);
	int r = 0;

	if (put_is_cancelled(disk, op)) {
		op->result = DISK_PUT_DROPPED;
		return 0;
	}
	if (!disk_index_has_space(&disk->index, id, DISK_BATCH_OPS))
		r = disk_log_roll(disk, need, 1);
	if (r == 0 && !disk_index_has_space(&disk->index, id, DISK_BATCH_OPS))
		r = DISK_LOG_FULL;
	if (r == 0)
		r = disk_log_put(disk, &op->record, op->body_bytes, &op->entry);
	op->result = r == 0 ? DISK_PUT_STORED : DISK_PUT_FULL;
	return r < 0 ? err_pass(r) : 0;
}

/* Also unindexes the id, in case the store was not on when the drop was queued. If pinned segments
 * leave no space for the tombstone, the store turns off, which makes the readers release them. */
static int disk_write_drop(struct disk *disk, const struct disk_op *op)
{
	if (!op->needs_tombstone)
		return 0;
	(void)disk_index_remove(&disk->index, &op->record.id);
	int r = disk_log_tombstone(disk, &op->record.id, op->record.seq);
	return r == DISK_LOG_FULL ? err_new(-ENOSPC) : err_pass(r);
}

static int disk_batch_write(struct disk *disk)
{
	uint64_t floor = disk->store.floor;
	bool syncs = false;
	struct disk_op *op;
	int r = disk_dir_check(disk);

	STAILQ_FOREACH (op, &disk->batch, link) {
		if (r < 0)
			return err_pass(r);
		switch (op->type) {
		case DISK_OP_PUT:
			r = disk_write_put(disk, op);
			break;
		case DISK_OP_DROP:
			r = disk_write_drop(disk, op);
			syncs |= op->needs_tombstone && op->on_drop;
			break;
		case DISK_OP_FLOOR:
			floor = MAX(floor, op->record.seq);
			break;
		}
	}
	if (r == 0)
		r = syncs ? disk_log_sync(disk) : disk_log_flush(disk);
	if (r == 0 && floor > disk->store.floor) {
		disk->store.floor = floor;
		r = disk_dir_write_store(disk);
	}
	return err_pass(r);
}

/* The lock must be held, so that indexing the put is atomic with respect to drops. */
static void disk_publish_put(struct disk *disk, struct disk_op *op)
{
	LIST_REMOVE(op, pending);
	if (op->result == DISK_PUT_STORED &&
	    (op->cancelled || op->record.seq < atomic_load(&disk->floor)))
		op->result = DISK_PUT_DROPPED;
	if (op->result == DISK_PUT_STORED && !disk_segment_find(disk, op->entry.segment))
		op->result = DISK_PUT_FULL; /* the same batch has already evicted its segment */
	if (op->result == DISK_PUT_STORED) {
		MUST(disk_index_put(&disk->index, &op->entry));
		metric_add(disk->metrics, DISK_METRIC_PUTS, 1);
		metric_add(disk->metrics, DISK_METRIC_PUT_BYTES,
			   op->record.head.len + op->body_bytes);
	} else {
		metric_add(disk->metrics, DISK_METRIC_PUTS_REFUSED, 1);
	}
}

static void disk_op_done(struct disk_op *op, int r)
{
	if (op->type == DISK_OP_PUT)
		op->record.done(op->record.arg, op->result);
	else if (op->on_drop)
		op->on_drop(op->arg, r);
	free(op);
}

static void disk_batch_finish(struct disk *disk)
{
	struct disk_ops done = STAILQ_HEAD_INITIALIZER(done);
	struct disk_op *op;

	pthread_mutex_lock(&disk->lock);
	STAILQ_CONCAT(&done, &disk->batch);
	STAILQ_FOREACH (op, &done, link) {
		disk->queued_bytes -= op->charge;
		if (op->type == DISK_OP_PUT)
			disk_publish_put(disk, op);
		else
			disk->n_drops--;
	}
	metric_set(disk->metrics, DISK_METRIC_QUEUED_BYTES, (int64_t)disk->queued_bytes);
	metric_set(disk->metrics, DISK_METRIC_RECORDS, (int64_t)disk_index_count(&disk->index));
	pthread_mutex_unlock(&disk->lock);
	while ((op = STAILQ_FIRST(&done))) {
		STAILQ_REMOVE_HEAD(&done, link);
		disk_op_done(op, 0);
	}
}

/* Fails all pending puts. Pending drops fail too with `drops`, and otherwise keep their order. */
static void disk_cancel_ops(struct disk *disk, enum disk_put_result result, bool drops)
{
	struct disk_ops all = STAILQ_HEAD_INITIALIZER(all), gone = STAILQ_HEAD_INITIALIZER(gone);
	struct disk_op *op;

	pthread_mutex_lock(&disk->lock);
	STAILQ_CONCAT(&all, &disk->batch);
	STAILQ_CONCAT(&all, &disk->ops);
	while ((op = STAILQ_FIRST(&all))) {
		STAILQ_REMOVE_HEAD(&all, link);
		bool is_put = op->type == DISK_OP_PUT;
		if (!is_put && !drops) {
			STAILQ_INSERT_TAIL(&disk->ops, op, link);
			continue;
		}
		disk->queued_bytes -= op->charge;
		if (is_put)
			LIST_REMOVE(op, pending);
		else
			disk->n_drops--;
		op->result = result;
		metric_add(disk->metrics, DISK_METRIC_PUTS_REFUSED, is_put);
		STAILQ_INSERT_TAIL(&gone, op, link);
	}
	pthread_mutex_unlock(&disk->lock);
	while ((op = STAILQ_FIRST(&gone))) {
		STAILQ_REMOVE_HEAD(&gone, link);
		disk_op_done(op, -ECANCELED);
	}
}

static void disk_enable(struct disk *disk, mono_t began)
{
	uint64_t n_records = disk_index_count(&disk->index);

	pthread_mutex_lock(&disk->lock);
	disk->state = DISK_ON;
	disk->reason = disk->error = 0;
	disk->epoch++;
	atomic_store(&disk->is_on, true);
	metric_set(disk->metrics, DISK_METRIC_ON, 1);
	metric_set(disk->metrics, DISK_METRIC_RECORDS, (int64_t)n_records);
	uint64_t bytes = disk->bytes;
	pthread_mutex_unlock(&disk->lock);
	LOG_INFO("disk.on", kv_str("store", disk->conf.name), kv_uint("records", n_records),
		 kv_uint("bytes", bytes), kv_int("ms", mono_diff_ms(mono_read(), began)));
}

/* Returns when the store is released or fails. */
static void disk_writer_loop(struct disk *disk)
{
	pthread_mutex_lock(&disk->lock);
	for (;;) {
		while (!disk->error && !disk->releasing && STAILQ_EMPTY(&disk->ops))
			pthread_cond_wait(&disk->wake_writer, &disk->lock);
		if (disk->error || disk->releasing)
			break;
		disk_batch_take(disk);
		pthread_mutex_unlock(&disk->lock);
		int r = disk_batch_write(disk);
		if (r < 0)
			disk_fail(disk, "write", r);
		else
			disk_batch_finish(disk);
		pthread_mutex_lock(&disk->lock);
	}
	pthread_mutex_unlock(&disk->lock);
}

/* Cancels the puts, writes the drops, and seals the segment. */
static void disk_writer_drain(struct disk *disk)
{
	int r = 0;

	disk_cancel_ops(disk, DISK_PUT_OFF, false);
	for (;;) {
		pthread_mutex_lock(&disk->lock);
		disk_batch_take(disk);
		bool empty = STAILQ_EMPTY(&disk->batch);
		pthread_mutex_unlock(&disk->lock);
		if (!empty)
			r = disk_batch_write(disk);
		if (empty || r < 0)
			break;
		disk_batch_finish(disk);
	}
	if (r == 0)
		r = disk_log_seal(disk);
	if (r < 0)
		LOG_WARN("disk.end", kv_str("store", disk->conf.name), kv_err(r));
}

/* From now on lookups miss, and pending reads fail. */
static void disk_disable(struct disk *disk, const char *step, int r)
{
	pthread_mutex_lock(&disk->lock);
	bool changed = disk->reason != r;
	bool waits = r == -EWOULDBLOCK;
	disk->state = waits ? DISK_OPENING : DISK_OFF;
	disk->reason = r;
	disk->error = 0;
	disk->index_overflowed = false;
	disk->epoch++;
	atomic_store(&disk->is_on, false);
	metric_set(disk->metrics, DISK_METRIC_ON, 0);
	metric_set(disk->metrics, DISK_METRIC_RECORDS, 0);
	metric_add(disk->metrics, DISK_METRIC_ERRORS, changed && !waits);
	pthread_mutex_unlock(&disk->lock);
	if (!changed)
		return;
	if (waits)
		LOG_WARN("disk.locked", kv_str("store", disk->conf.name),
			 kv_str("path", disk->conf.path));
	else
		LOG_ERROR("disk.off", kv_str("store", disk->conf.name), kv_str("step", step),
			  kv_str("path", disk->conf.path), kv_err(r));
}

/* Returns true, early, if the store is being released. */
static bool disk_writer_sleep(struct disk *disk, int64_t ms)
{
	int64_t until_ns = mono_add_ms(mono_read(), ms).ns;
	const struct timespec until = { .tv_sec = until_ns / (MS_PER_S * NS_PER_MS),
					.tv_nsec = until_ns % (MS_PER_S * NS_PER_MS) };
	int r = 0;

	pthread_mutex_lock(&disk->lock);
	while (!disk->releasing && r == 0)
		r = pthread_cond_timedwait(&disk->wake_writer, &disk->lock, &until);
	bool releasing = disk->releasing;
	pthread_mutex_unlock(&disk->lock);
	return releasing;
}

/* Opens the store and runs it. Returns 0 if it was released without an error. */
static int disk_open_and_run(struct disk *disk, const char **ret_step, int64_t *ret_on_ms)
{
	mono_t began = mono_read();
	int r = disk_dir_open(disk);

	*ret_step = "open";
	*ret_on_ms = 0;
	if (r < 0)
		return err_pass(r);
	disk_enable(disk, began);
	disk_writer_loop(disk);
	*ret_on_ms = mono_diff_ms(mono_read(), began);
	pthread_mutex_lock(&disk->lock);
	r = disk->error;
	*ret_step = disk->error_step;
	pthread_mutex_unlock(&disk->lock);
	if (r == 0)
		disk_writer_drain(disk);
	return err_pass(r);
}

/* Unlocks the directory for another process. Readers continue until the store is closed. */
static void disk_writer_standby(struct disk *disk)
{
	fd_drop(&disk->lock_fd);
	pthread_mutex_lock(&disk->lock);
	while (!disk->stopping) {
		if (STAILQ_EMPTY(&disk->ops))
			pthread_cond_wait(&disk->wake_writer, &disk->lock);
		pthread_mutex_unlock(&disk->lock);
		disk_cancel_ops(disk, DISK_PUT_OFF, true);
		pthread_mutex_lock(&disk->lock);
	}
	pthread_mutex_unlock(&disk->lock);
}

void *disk_writer_run(void *arg)
{
	struct disk *disk = OBJ_CAST(struct disk, arg, DISK_KIND);
	unsigned n_doublings = 0;
	const char *step;
	int64_t on_ms;

	for (;;) {
		int r = disk_open_and_run(disk, &step, &on_ms);
		if (r == 0 || r == -ECANCELED)
			break;
		disk_disable(disk, step, r);
		disk_dir_close(disk);
		disk_cancel_ops(disk, DISK_PUT_FAILED, false);
		if (on_ms >= STABLE_UPTIME_MS || r == -EWOULDBLOCK)
			n_doublings = 0;
		if (disk_writer_sleep(disk, r == -EWOULDBLOCK ? LOCK_RETRY_MS
							      : disk->conf.retry_ms << n_doublings))
			break;
		n_doublings = MIN(n_doublings + 1, (unsigned)RETRY_DOUBLINGS);
	}
	disk_writer_standby(disk);
	atomic_store(&disk->is_on, false);
	disk_dir_close(disk);
	disk_cancel_ops(disk, DISK_PUT_OFF, true);
	return NULL;
}
