/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file_cache: all entries have the same lifetime, so they expire in FIFO order.
 */
#include "edge/files/open_file_cache.h"

#include "core/base/error.h"
#include "core/base/obj.h"

#define SHELF_KIND OBJ_KIND('s', 'h', 'l', 'f')

struct file_shelf {
	uint32_t kind;
	struct loop *loop;
	struct file *files; /* by key */
	TAILQ_HEAD(, file) order;
	size_t n;
	struct loop_timer timer;
};

static void leave(struct file_shelf *shelf, struct file *file)
{
	TABLE_DELETE(shelf->files, file);
	TAILQ_REMOVE(&shelf->order, file, link);
	shelf->n--;
	file_unref(file);
}

static bool is_old(const struct file_shelf *shelf, const struct file *file)
{
	return !mono_before(loop_now(shelf->loop), mono_add_ms(file->shelved_at, FILE_SHELF_MS));
}

static void on_timer(void *arg)
{
	struct file_shelf *shelf = OBJ_CAST(struct file_shelf, arg, SHELF_KIND);
	struct file *file;

	while ((file = TAILQ_FIRST(&shelf->order)) && is_old(shelf, file))
		leave(shelf, file);
	if (file)
		loop_timer_set(&shelf->timer, mono_add_ms(loop_now(shelf->loop), FILE_SHELF_MS));
}

int file_shelf_new(struct loop *loop, struct file_shelf **ret_shelf)
{
	struct file_shelf *shelf = OBJ_NEW(struct file_shelf, SHELF_KIND);

	if (!shelf)
		return err_new(-ENOMEM);
	shelf->loop = loop;
	TAILQ_INIT(&shelf->order);
	loop_timer_init(&shelf->timer, loop, on_timer, shelf);
	*ret_shelf = shelf;
	return 0;
}

void file_shelf_free(struct file_shelf *shelf)
{
	if (!shelf)
		return;
	file_shelf_empty(shelf);
	loop_timer_stop(&shelf->timer);
	OBJ_FREE(shelf);
}

void file_shelf_empty(struct file_shelf *shelf)
{
	struct file *file;

	while ((file = TAILQ_FIRST(&shelf->order)))
		leave(shelf, file);
}

struct file *file_shelf_find(struct file_shelf *shelf, struct span key)
{
	struct file *file;

	TABLE_FIND(shelf->files, key, file);
	if (!file || !is_old(shelf, file))
		return file;
	leave(shelf, file);
	return NULL;
}

void file_shelf_put(struct file_shelf *shelf, struct file *file)
{
	if (file_shelf_find(shelf, file->key) || !TABLE_ADD(shelf->files, file->key, file))
		return;
	if (shelf->n == FILE_SHELF_MAX)
		leave(shelf, TAILQ_FIRST(&shelf->order));
	if (TAILQ_EMPTY(&shelf->order))
		loop_timer_set(&shelf->timer, mono_add_ms(loop_now(shelf->loop), FILE_SHELF_MS));
	file_ref(file);
	file->shelved_at = loop_now(shelf->loop);
	TAILQ_INSERT_TAIL(&shelf->order, file, link);
	shelf->n++;
}
