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
#include "core/base/thread.h"

#define THREAD_POOL_KIND OBJ_KIND('e', 'r', 'n', 'd')

enum { MAX_THREADS = 8, CPU_POOL_NICE = 5, N_CLIENTS = 256 /* clients may share a slot */ };

struct thread_pool {
	uint32_t kind;
	struct mailbox *mailbox;
	pthread_mutex_t lock;
	pthread_cond_t wake;
	TAILQ_HEAD(job_queue, job) queue;
	uint64_t start_tag;           /* of the job that started last */
	uint64_t next_tag[N_CLIENTS]; /* the finish tag of each client's last job */
	size_t n_queued, n_idle;
	bool stopping;
	size_t max_threads;
	bool is_cpu_pool;
	pthread_t threads[MAX_THREADS]; /* used only by the submitting thread */
	size_t n_threads;
};

int thread_pool_new(struct mailbox *mailbox, struct thread_pool **ret_pool)
{
	struct thread_pool *pool = OBJ_NEW(struct thread_pool, THREAD_POOL_KIND);

	if (!pool)
		return err_new(-ENOMEM);
	pool->mailbox = mailbox;
	pthread_mutex_init(&pool->lock, NULL);
	pthread_cond_init(&pool->wake, NULL);
	TAILQ_INIT(&pool->queue);
	pool->max_threads = MAX_THREADS;
	*ret_pool = pool;
	return 0;
}

int thread_pool_new_cpu(struct mailbox *mailbox, struct thread_pool **ret_pool)
{
	int r = thread_pool_new(mailbox, ret_pool);

	if (r < 0)
		return err_pass(r);
	(*ret_pool)->max_threads = 1;
	(*ret_pool)->is_cpu_pool = true;
	return 0;
}

/* With the lock held. NULL: the pool is stopping. */
static struct job *wait_for_job(struct thread_pool *pool)
{
	struct job *job;

	pool->n_idle++;
	while (!pool->stopping && TAILQ_EMPTY(&pool->queue))
		pthread_cond_wait(&pool->wake, &pool->lock);
	pool->n_idle--;
	if (pool->stopping)
		return NULL;
	job = TAILQ_FIRST(&pool->queue);
	TAILQ_REMOVE(&pool->queue, job, link);
	pool->n_queued--;
	pool->start_tag = job->start_tag;
	return job;
}

static void *thread_pool_main(void *arg)
{
	struct thread_pool *pool = OBJ_CAST(struct thread_pool, arg, THREAD_POOL_KIND);
	struct job *job;

	if (pool->is_cpu_pool) /* Linux has per-thread priorities */
		(void)setpriority(PRIO_PROCESS, (id_t)gettid(), CPU_POOL_NICE);
	pthread_mutex_lock(&pool->lock);
	while ((job = wait_for_job(pool))) {
		pthread_mutex_unlock(&pool->lock);
		job->run(job);
		mailbox_post(pool->mailbox, &job->mail);
		pthread_mutex_lock(&pool->lock);
	}
	pthread_mutex_unlock(&pool->lock);
	return NULL;
}

/* With the lock held. */
static void job_enqueue(struct thread_pool *pool, struct job *job)
{
	uint64_t *next = &pool->next_tag[job->client % N_CLIENTS];
	struct job *before = TAILQ_LAST(&pool->queue, job_queue);

	job->start_tag = pool->start_tag;
	if (job->cost) {
		job->start_tag = MAX(job->start_tag, *next);
		*next = job->start_tag + job->cost;
	}
	while (before && before->start_tag > job->start_tag)
		before = TAILQ_PREV(before, job_queue, link);
	if (before)
		TAILQ_INSERT_AFTER(&pool->queue, before, job, link);
	else
		TAILQ_INSERT_HEAD(&pool->queue, job, link);
	pool->n_queued++;
}

int thread_pool_submit(struct thread_pool *pool, struct job *job)
{
	pthread_mutex_lock(&pool->lock);
	bool wanted = pool->n_queued >= pool->n_idle && pool->n_threads < pool->max_threads;
	pthread_mutex_unlock(&pool->lock);
	if (wanted && thread_create("thread-pool", thread_pool_main, pool,
				    &pool->threads[pool->n_threads]) == 0)
		pool->n_threads++;
	if (pool->n_threads == 0)
		return err_new(-EAGAIN);
	pthread_mutex_lock(&pool->lock);
	job_enqueue(pool, job);
	pthread_cond_signal(&pool->wake);
	pthread_mutex_unlock(&pool->lock);
	return 0;
}

void thread_pool_free(struct thread_pool *pool)
{
	struct job *job;

	if (!pool)
		return;
	pthread_mutex_lock(&pool->lock);
	pool->stopping = true;
	pthread_cond_broadcast(&pool->wake);
	pthread_mutex_unlock(&pool->lock);
	for (size_t i = 0; i < pool->n_threads; i++)
		pthread_join(pool->threads[i], NULL);
	while ((job = TAILQ_FIRST(&pool->queue))) {
		TAILQ_REMOVE(&pool->queue, job, link);
		job->mail.fn(&job->mail, true);
	}
	pthread_cond_destroy(&pool->wake);
	pthread_mutex_destroy(&pool->lock);
	OBJ_FREE(pool);
}
