/* SPDX-License-Identifier: Apache-2.0
 *
 * state_writer: the queue is a table by path, which keeps the order of insertion. Unlike errands,
 * writes that are still queued at the end are carried out.
 */
#include "core/state/state_writer.h"

#include <pthread.h>

#include "core/base/error.h"
#include "core/base/obj.h"

struct state_writer {
	pthread_t thread;
	bool has_thread;
	pthread_mutex_t lock; /* for the rest */
	pthread_cond_t changed;
	struct state_write *queue;
	bool is_writing, is_stopping;
};

static void run_and_free(struct state_write *write)
{
	write->run(write);
	write->free(write);
}

static void *thread_run(void *arg)
{
	struct state_writer *writer = arg;

	pthread_mutex_lock(&writer->lock);
	while (writer->queue || !writer->is_stopping) {
		struct state_write *write = writer->queue;

		if (!write) {
			pthread_cond_wait(&writer->changed, &writer->lock);
			continue;
		}
		TABLE_DELETE(writer->queue, write);
		writer->is_writing = true;
		pthread_mutex_unlock(&writer->lock);
		run_and_free(write);
		pthread_mutex_lock(&writer->lock);
		writer->is_writing = false;
		pthread_cond_broadcast(&writer->changed);
	}
	pthread_mutex_unlock(&writer->lock);
	return NULL;
}

/* With the lock held. NULL: no write of this file is waiting. */
static struct state_write *dequeue(struct state_writer *writer, const char *path)
{
	struct state_write *write;

	TABLE_FIND(writer->queue, span_str(path), write);
	if (write)
		TABLE_DELETE(writer->queue, write);
	return write;
}

static bool enqueue(struct state_writer *writer, struct state_write *write)
{
	if (!writer->has_thread)
		writer->has_thread = pthread_create(&writer->thread, NULL, thread_run, writer) == 0;
	if (!writer->has_thread)
		return false;
	pthread_mutex_lock(&writer->lock);
	struct state_write *older = dequeue(writer, write->path);
	write->must_sync |= older && older->must_sync;
	bool is_queued = TABLE_ADD(writer->queue, span_str(write->path), write);
	pthread_cond_broadcast(&writer->changed);
	pthread_mutex_unlock(&writer->lock);
	if (older)
		older->free(older);
	return is_queued;
}

void state_writer_submit(struct state_writer *writer, struct state_write *write)
{
	if (writer && enqueue(writer, write))
		return;
	state_writer_flush(writer);
	run_and_free(write);
}

void state_writer_flush(struct state_writer *writer)
{
	if (!writer)
		return;
	pthread_mutex_lock(&writer->lock);
	while (writer->queue || writer->is_writing)
		pthread_cond_wait(&writer->changed, &writer->lock);
	pthread_mutex_unlock(&writer->lock);
}

int state_writer_new(struct state_writer **ret_writer)
{
	struct state_writer *writer = calloc(1, sizeof(*writer));

	if (!writer)
		return err_new(-ENOMEM);
	pthread_mutex_init(&writer->lock, NULL);
	pthread_cond_init(&writer->changed, NULL);
	*ret_writer = writer;
	return 0;
}

void state_writer_free(struct state_writer *writer)
{
	if (!writer)
		return;
	pthread_mutex_lock(&writer->lock);
	writer->is_stopping = true;
	pthread_cond_broadcast(&writer->changed);
	pthread_mutex_unlock(&writer->lock);
	if (writer->has_thread)
		pthread_join(writer->thread, NULL);
	pthread_cond_destroy(&writer->changed);
	pthread_mutex_destroy(&writer->lock);
	free(writer);
}
