/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_entries: a hash table of server lists. A registry reports keys in any order, so they are
 * sorted on reading, and the pool sees only real changes.
 */
#include "edge/discover/registry_entries.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

struct registry_page {
	UT_hash_handle hh;
	uint8_t *key; /* owned */
	struct server_list list;
	bool is_kept; /* until the next sweep */
};

static void page_drop(struct registry_book *book, struct registry_page *page)
{
	TABLE_DELETE(book->pages, page);
	book->n_servers -= page->list.n;
	server_list_fini(&page->list);
	free(page->key);
	free(page);
}

void registry_book_remove(struct registry_book *book, struct span key)
{
	struct registry_page *page;

	for (; book; book = book->unready) {
		TABLE_FIND(book->pages, key, page);
		if (page)
			page_drop(book, page);
	}
}

void registry_book_clear(struct registry_book *book)
{
	struct registry_page *page, *next;

	for (; book; book = book->unready) {
		TABLE_FOREACH (book->pages, page, next)
			page_drop(book, page);
	}
}

void registry_book_keep(struct registry_book *book, struct span key)
{
	struct registry_page *page;

	TABLE_FIND(book->pages, key, page);
	if (page)
		page->is_kept = true;
}

void registry_book_sweep(struct registry_book *book)
{
	struct registry_page *page, *next;

	TABLE_FOREACH (book->pages, page, next) {
		if (page->is_kept)
			page->is_kept = false;
		else
			page_drop(book, page);
	}
}

static struct registry_page *page_new(struct registry_book *book, struct span key)
{
	struct registry_page *page = calloc(1, sizeof(*page));
	uint8_t *copy = malloc(key.len + 1);

	if (page && copy) {
		if (key.len)
			memcpy(copy, key.at, key.len);
		page->key = copy;
		if (TABLE_ADD(book->pages, span_of(copy, key.len), page))
			return page;
	}
	free(copy);
	free(page);
	return NULL;
}

int registry_book_put(struct registry_book *book, struct span key,
		      const struct origin_conf *servers, size_t n)
{
	struct registry_page *page;
	struct server_list list;
	int r = server_list_make(servers, n, &list);

	if (r < 0)
		return err_pass(r);
	TABLE_FIND(book->pages, key, page);
	if (!page)
		page = page_new(book, key);
	if (!page) {
		server_list_fini(&list);
		return err_new(-ENOMEM);
	}
	book->n_servers += n - page->list.n;
	server_list_fini(&page->list);
	page->list = list;
	return 0;
}

static int page_order(const void *a, const void *b)
{
	const struct registry_page *first = *(const struct registry_page *const *)a;
	const struct registry_page *second = *(const struct registry_page *const *)b;
	struct span one = span_of(first->key, first->hh.keylen);
	struct span two = span_of(second->key, second->hh.keylen);
	int by_bytes = memcmp(one.at, two.at, MIN(one.len, two.len));

	return by_bytes ? by_bytes : (one.len > two.len) - (one.len < two.len);
}

int registry_book_read(const struct registry_book *book, struct origin_conf **ret_servers)
{
	size_t n_pages = TABLE_COUNT(book->pages), i = 0, n = 0;
	CLEANUP(free_drop)
	struct registry_page **pages = calloc(n_pages + 1, sizeof(struct registry_page *));
	struct origin_conf *servers = calloc(book->n_servers + 1, sizeof(*servers));
	struct registry_page *page, *next;

	if (!pages || !servers) {
		free(servers);
		return err_new(-ENOMEM);
	}
	TABLE_FOREACH (book->pages, page, next)
		pages[i++] = page;
	if (n_pages)
		qsort(pages, n_pages, sizeof(struct registry_page *), page_order);
	for (i = 0; i < n_pages; i++) {
		for (size_t j = 0; j < pages[i]->list.n; j++)
			servers[n++] = pages[i]->list.servers[j];
	}
	*ret_servers = servers;
	return 0;
}
