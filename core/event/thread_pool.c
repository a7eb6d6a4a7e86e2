/* SPDX-License-Identifier: Apache-2.0
 *
 * thread_pool: one queue, and up to MAX_THREADS threads, which never exit early. The queue uses
 * start-time fair queueing: a job is ordered after its client's earlier work, or first if the
 * client has none.
 */
#include "core/event/thread_pool.h"

#include <sys/resource.h>

#include "core/base/error.h"
#include "core/base/obj.h"

#define ERRANDS_KIND OBJ_KIND('e', 'r', 'n', 'd')

enum { MAX_THREADS = 8, TOIL_NICE = 5, N_CLIENTS = 256 /* clients may share a slot */ };

struct errands {
	uint32_t kind;
	struct mailbox *mailbox;
	pthread_mutex_t lock;
	pthread_cond_t wake;
	TAILQ_HEAD(errand_queue, errand) queue;
	uint64_t turn;                 /* of the job that started last */
	uint64_t next_turn[N_CLIENTS]; /* the finish tag of each client's last job */
	size_t n_queued, n_idle;
	bool stopping;
	size_t max_threads;
	bool toils;
	pthread_t threads[MAX_THREADS]; /* used only by the submitting thread */
	size_t n_threads;
};

int errands_new(struct mailbox *mailbox, struct errands **ret_errands)
{
	struct errands *errands = OBJ_NEW(struct errands, ERRANDS_KIND);

	if (!errands)
		return err_new(-ENOMEM);
	errands->mailbox = mailbox;
	pthread_mutex_init(&errands->lock, NULL);
	pthread_cond_init(&errands->wake, NULL);
	TAILQ_INIT(&errands->queue);
	errands->max_threads = MAX_THREADS;
	*ret_errands = errands;
	return 0;
}

int errands_new_toil(struct mailbox *mailbox, struct errands **ret_errands)
{
	int r = errands_new(mailbox, ret_errands);

	if (r < 0)
		return err_pass(r);
	(*ret_errands)->max_threads = 1;
	(*ret_errands)->toils = true;
	return 0;
}

/* With the lock held. NULL: the pool is stopping. */
static struct errand *next_wait(struct errands *errands)
{
	struct errand *errand;

	errands->n_idle++;
	while (!errands->stopping && TAILQ_EMPTY(&errands->queue))
		pthread_cond_wait(&errands->wake, &errands->lock);
	errands->n_idle--;
	if (errands->stopping)
		return NULL;
	errand = TAILQ_FIRST(&errands->queue);
	TAILQ_REMOVE(&errands->queue, errand, link);
	errands->n_queued--;
	errands->turn = errand->turn;
	return errand;
}

static void *thread_run(void *arg)
{
	struct errands *errands = OBJ_CAST(struct errands, arg, ERRANDS_KIND);
	struct errand *errand;

	if (errands->toils) /* Linux has per-thread priorities */
		(void)setpriority(PRIO_PROCESS, (id_t)gettid(), TOIL_NICE);
	pthread_mutex_lock(&errands->lock);
	while ((errand = next_wait(errands))) {
		pthread_mutex_unlock(&errands->lock);
		errand->run(errand);
		mailbox_post(errands->mailbox, &errand->mail);
		pthread_mutex_lock(&errands->lock);
	}
	pthread_mutex_unlock(&errands->lock);
	return NULL;
}

/* With the lock held. */
static void queue_add(struct errands *errands, struct errand *errand)
{
	uint64_t *next = &errands->next_turn[errand->client % N_CLIENTS];
	struct errand *before = TAILQ_LAST(&errands->queue, errand_queue);

	errand->turn = errands->turn;
	if (errand->cost) {
		errand->turn = MAX(errand->turn, *next);
		*next = errand->turn + errand->cost;
	}
	while (before && before->turn > errand->turn)
		before = TAILQ_PREV(before, errand_queue, link);
	if (before)
		TAILQ_INSERT_AFTER(&errands->queue, before, errand, link);
	else
		TAILQ_INSERT_HEAD(&errands->queue, errand, link);
	errands->n_queued++;
}

int errands_send(struct errands *errands, struct errand *errand)
{
	pthread_mutex_lock(&errands->lock);
	bool wanted =
		errands->n_queued >= errands->n_idle && errands->n_threads < errands->max_threads;
	pthread_mutex_unlock(&errands->lock);
	if (wanted &&
	    pthread_create(&errands->threads[errands->n_threads], NULL, thread_run, errands) == 0)
		errands->n_threads++;
	if (errands->n_threads == 0)
		return err_new(-EAGAIN);
	pthread_mutex_lock(&errands->lock);
	queue_add(errands, errand);
	pthread_cond_signal(&errands->wake);
	pthread_mutex_unlock(&errands->lock);
	return 0;
}

void errands_free(struct errands *errands)
{
	struct errand *errand;

	if (!errands)
		return;
	pthread_mutex_lock(&errands->lock);
	errands->stopping = true;
	pthread_cond_broadcast(&errands->wake);
	pthread_mutex_unlock(&errands->lock);
	for (size_t i = 0; i < errands->n_threads; i++)
		pthread_join(errands->threads[i], NULL);
	while ((errand = TAILQ_FIRST(&errands->queue))) {
		TAILQ_REMOVE(&errands->queue, errand, link);
		errand->mail.fn(&errand->mail, true);
	}
	pthread_cond_destroy(&errands->wake);
	pthread_mutex_destroy(&errands->lock);
	OBJ_FREE(errands);
}
