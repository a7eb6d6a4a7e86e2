/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/queue: who gets a seat that becomes free, and when. Two workers are two
 * loops that the test turns by turns.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/balance/wait_queue.h"

enum { N_WORKERS = 2, MAX_GUESTS = 8, PATIENT_MS = 60000 };

struct worker {
	struct loop *loop;
	struct mailbox mailbox;
	struct wait_queue *queue;
};

struct scene {
	struct wait_queue_shared *hall;
	struct worker workers[N_WORKERS];
	int n_free; /* seats */
	int order[MAX_GUESTS];
	int n_served;
};

struct guest {
	struct scene *scene;
	int id;
	struct wait_queue_entry place;
	bool refuses; /* the seat that there is */
	unsigned n_looks;
	bool late;
};

static bool on_seat(void *arg)
{
	struct guest *guest = arg;
	struct scene *scene = guest->scene;

	guest->n_looks++;
	if (guest->refuses || scene->n_free == 0)
		return false;
	scene->n_free--;
	scene->order[scene->n_served++] = guest->id;
	wait_queue_leave(&guest->place);
	return true;
}

static void on_late(void *arg)
{
	((struct guest *)arg)->late = true;
}

static void open_scene(struct scene *scene, uint32_t max, int64_t timeout_ms)
{
	*scene = (struct scene){ .n_free = 0 };
	assert_int_equal(wait_queue_shared_new(&scene->hall), 0);
	for (size_t i = 0; i < N_WORKERS; i++) {
		struct worker *worker = &scene->workers[i];
		assert_int_equal(loop_new("w", &worker->loop), 0);
		assert_int_equal(mailbox_open(&worker->mailbox, worker->loop), 0);
		const struct wait_queue_setup setup = { scene->hall, &worker->mailbox, max,
							timeout_ms };
		assert_int_equal(wait_queue_new(&setup, &worker->queue), 0);
	}
}

static void close_scene(struct scene *scene)
{
	for (size_t i = 0; i < N_WORKERS; i++) {
		struct worker *worker = &scene->workers[i];
		wait_queue_free(worker->queue);
		mailbox_close(&worker->mailbox);
		loop_free(worker->loop);
	}
	wait_queue_shared_unref(scene->hall);
}

static int enter(struct scene *scene, size_t worker, struct guest *guest)
{
	guest->scene = scene;
	guest->place.on_capacity = on_seat;
	guest->place.on_timeout = on_late;
	guest->place.arg = guest;
	return wait_queue_enter(scene->workers[worker].queue, &guest->place);
}

/* Nothing is left to do on either worker, but for timers. */
static void settle(struct scene *scene)
{
	for (int round = 0; round < 8; round++) {
		for (size_t i = 0; i < N_WORKERS; i++)
			assert_int_equal(loop_turn(scene->workers[i].loop, 0), 0);
	}
}

static void give_back(struct scene *scene, size_t worker)
{
	scene->n_free++;
	wait_queue_signal(scene->workers[worker].queue);
	settle(scene);
}

static void the_first_that_came_is_the_first_served_over_all_workers(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 }, { .id = 3 }, { .id = 4 } };
	static const int order[] = { 1, 2, 3, 4 };
	struct scene scene;

	(void)state;
	open_scene(&scene, 8, PATIENT_MS);
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(enter(&scene, i % 2, &guests[i]), WAIT_QUEUE_ADDED);
		assert_true(wait_queue_has_backlog(scene.workers[1 - i % 2].queue));
	}
	settle(&scene);
	for (size_t i = 0; i < 4; i++)
		give_back(&scene, 1);
	assert_int_equal(scene.n_served, 4);
	assert_memory_equal(scene.order, order, sizeof(order));
	assert_false(wait_queue_has_backlog(scene.workers[0].queue));
	close_scene(&scene);
}

static void who_looks_for_room_does_not_take_the_seat_of_one_before_him(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 } };
	struct scene scene;

	(void)state;
	open_scene(&scene, 8, PATIENT_MS);
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(enter(&scene, i, &guests[i]), WAIT_QUEUE_ADDED);
		settle(&scene);
	}
	scene.n_free++;
	wait_queue_signal(scene.workers[1].queue);
	for (int i = 0; i < 3; i++) /* the first one's worker is busy for so long */
		assert_int_equal(loop_turn(scene.workers[1].loop, WAIT_QUEUE_POLL_MS), 0);
	settle(&scene);
	assert_int_equal(scene.order[0], 1);
	give_back(&scene, 0);
	close_scene(&scene);
}

static void one_wake_up_is_enough_for_all_seats_that_there_are(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 }, { .id = 3 }, { .id = 4 } };
	struct scene scene;

	(void)state;
	open_scene(&scene, 8, PATIENT_MS);
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(enter(&scene, i % 2, &guests[i]), WAIT_QUEUE_ADDED);
	settle(&scene);
	scene.n_free = 3;
	give_back(&scene, 0);
	assert_int_equal(scene.n_served, 4);
	close_scene(&scene);
}

static void who_stays_is_not_asked_for_each_seat_that_is_taken_before_him(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 }, { .id = 3 } };
	struct scene scene;

	(void)state;
	open_scene(&scene, 8, PATIENT_MS);
	for (size_t i = 0; i < 3; i++)
		assert_int_equal(enter(&scene, 0, &guests[i]), WAIT_QUEUE_ADDED);
	settle(&scene);
	unsigned n_looks = guests[2].n_looks;
	give_back(&scene, 1);
	assert_int_equal(scene.n_served, 1);
	assert_int_equal(guests[2].n_looks, n_looks);
	wait_queue_leave(&guests[1].place);
	wait_queue_leave(&guests[2].place);
	close_scene(&scene);
}

static void who_waits_for_one_origin_alone_holds_nobody_up(void **state)
{
	struct guest picky = { .id = 1, .refuses = true, .place.restricted = true };
	struct guest other = { .id = 2 };
	struct scene scene;

	(void)state;
	open_scene(&scene, 8, PATIENT_MS);
	assert_int_equal(enter(&scene, 0, &picky), WAIT_QUEUE_ADDED);
	assert_false(wait_queue_has_backlog(scene.workers[0].queue));
	assert_int_equal(enter(&scene, 0, &other), WAIT_QUEUE_ADDED);
	settle(&scene);
	give_back(&scene, 0);
	assert_int_equal(scene.n_served, 1);
	assert_int_equal(scene.order[0], 2);
	picky.refuses = false;
	give_back(&scene, 1);
	assert_int_equal(scene.order[1], 1);
	close_scene(&scene);
}

static void the_queue_has_a_limit_over_all_workers(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 }, { .id = 3 } };
	struct scene scene;

	(void)state;
	open_scene(&scene, 2, PATIENT_MS);
	assert_int_equal(enter(&scene, 0, &guests[0]), WAIT_QUEUE_ADDED);
	assert_int_equal(enter(&scene, 1, &guests[1]), WAIT_QUEUE_ADDED);
	assert_int_equal(enter(&scene, 1, &guests[2]), WAIT_QUEUE_FULL);
	wait_queue_leave(&guests[0].place);
	assert_int_equal(enter(&scene, 1, &guests[2]), WAIT_QUEUE_ADDED);
	wait_queue_leave(&guests[1].place);
	wait_queue_leave(&guests[2].place);
	close_scene(&scene);
}

static void who_waits_too_long_is_told(void **state)
{
	struct guest guest = { .id = 1 };
	struct scene scene;

	(void)state;
	open_scene(&scene, 2, 10);
	assert_int_equal(enter(&scene, 0, &guest), WAIT_QUEUE_ADDED);
	EDGE_LOOP_UNTIL(scene.workers[0].loop, guest.late);
	assert_null(guest.place.queue);
	assert_false(wait_queue_has_backlog(scene.workers[0].queue));
	close_scene(&scene);
}

static void room_that_nobody_gave_back_is_found_too(void **state)
{
	struct guest guest = { .id = 1 };
	struct scene scene;

	(void)state;
	open_scene(&scene, 2, PATIENT_MS);
	assert_int_equal(enter(&scene, 0, &guest), WAIT_QUEUE_ADDED);
	settle(&scene);
	scene.n_free = 1; /* an origin has come up */
	EDGE_LOOP_UNTIL(scene.workers[0].loop, scene.n_served == 1);
	close_scene(&scene);
}

static void seat_goes_to_the_next_when_the_one_who_was_woken_has_left(void **state)
{
	struct guest guests[] = { { .id = 1 }, { .id = 2 } };
	struct scene scene;

	(void)state;
	open_scene(&scene, 2, PATIENT_MS);
	assert_int_equal(enter(&scene, 0, &guests[0]), WAIT_QUEUE_ADDED);
	settle(&scene);
	assert_int_equal(enter(&scene, 1, &guests[1]), WAIT_QUEUE_ADDED);
	scene.n_free = 1;
	wait_queue_signal(scene.workers[1].queue); /* the mail to worker 0 is on its way */
	wait_queue_leave(&guests[0].place);
	settle(&scene);
	assert_int_equal(scene.n_served, 1);
	assert_int_equal(scene.order[0], 2);
	close_scene(&scene);
}

static void queue_may_go_while_it_is_being_woken(void **state)
{
	struct guest guest = { .id = 1 };
	struct scene scene;

	(void)state;
	open_scene(&scene, 2, PATIENT_MS);
	assert_int_equal(enter(&scene, 0, &guest), WAIT_QUEUE_ADDED);
	settle(&scene);
	wait_queue_signal(scene.workers[1].queue);
	wait_queue_leave(&guest.place);
	close_scene(&scene); /* a leak, or a use after the end, is for the sanitizer */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_that_came_is_the_first_served_over_all_workers),
		cmocka_unit_test(who_looks_for_room_does_not_take_the_seat_of_one_before_him),
		cmocka_unit_test(one_wake_up_is_enough_for_all_seats_that_there_are),
		cmocka_unit_test(who_stays_is_not_asked_for_each_seat_that_is_taken_before_him),
		cmocka_unit_test(who_waits_for_one_origin_alone_holds_nobody_up),
		cmocka_unit_test(the_queue_has_a_limit_over_all_workers),
		cmocka_unit_test(who_waits_too_long_is_told),
		cmocka_unit_test(room_that_nobody_gave_back_is_found_too),
		cmocka_unit_test(seat_goes_to_the_next_when_the_one_who_was_woken_has_left),
		cmocka_unit_test(queue_may_go_while_it_is_being_woken),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
