/* SPDX-License-Identifier: Apache-2.0
 *
 * exit_deadline: ends the process with status 1 if it waits too long for threads to end, as they
 * may be blocked on a hung disk. Control thread only.
 */
#pragma once

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>

struct exit_deadline {
	sem_t is_met;
	pthread_t thread;
	bool has_thread;
};

/* The limit is 5 s while a disk is known to hang, and otherwise 60 s. */
void exit_deadline_start(struct exit_deadline *deadline);
void exit_deadline_stop(struct exit_deadline *deadline);
