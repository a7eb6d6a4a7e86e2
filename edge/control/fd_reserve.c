/* SPDX-License-Identifier: Apache-2.0
 *
 * fd_reserve: connections may not use the highest descriptors. That does not help if files take
 * them, the limit is lowered at run time, or the system runs out. So a few spares are held open,
 * and closed when no other descriptor is left.
 */
#include "edge/control/fd_reserve.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/eventfd.h>

#include "core/base/obj.h"
#include "core/process/process.h"

enum { CONTROL_FDS = 64 };

/* Succeeds only if as many descriptors again remain free. */
static bool open_spare_fds(struct fd_reserve *reserve)
{
	int fds[2 * FD_RESERVE_SPARES];
	size_t n = 0;

	while (n < ARRAY_LEN(fds) && (fds[n] = eventfd(0, EFD_CLOEXEC)) >= 0)
		n++;
	reserve->n_spares = n == ARRAY_LEN(fds) ? FD_RESERVE_SPARES : 0;
	for (size_t i = 0; i < n; i++) {
		if (i < reserve->n_spares)
			reserve->spares[i] = fds[i];
		else
			close(fds[i]);
	}
	return reserve->n_spares > 0;
}

/* An eighth is for origins and files, so that accepted clients can be served. Under a very low
 * limit, the spares would take too much of it. */
void fd_reserve_init(struct fd_reserve *reserve)
{
	int limit = (int)MIN(process_raise_fd_limit(), (uint64_t)INT_MAX);

	*reserve = (struct fd_reserve){ .origin_max_fd = limit - MIN(limit / 8, CONTROL_FDS) };
	reserve->client_max_fd = reserve->origin_max_fd - limit / 8;
	if (limit / 8 >= CONTROL_FDS)
		(void)open_spare_fds(reserve);
}

void fd_reserve_fini(struct fd_reserve *reserve)
{
	while (reserve->n_spares > 0)
		close(reserve->spares[--reserve->n_spares]);
}

void fd_reserve_check(struct fd_reserve *reserve)
{
	if (reserve->is_spent) {
		reserve->is_spent = !open_spare_fds(reserve);
		return;
	}
	CLEANUP(fd_drop) int fd = eventfd(0, EFD_CLOEXEC);
	CLEANUP(fd_drop) int second_fd = eventfd(0, EFD_CLOEXEC); /* a proxied request needs two */
	reserve->is_spent = reserve->n_spares > 0 && (fd < 0 || second_fd < 0);
	if (reserve->is_spent)
		fd_reserve_fini(reserve);
}

unsigned fd_reserve_used_pct(const struct fd_reserve *reserve)
{
	unsigned n_open = 0;

	for (int64_t pct = 0; pct < 100; pct++)
		n_open += reserve->is_spent ||
			  fcntl((int)(reserve->client_max_fd * pct / 100), F_GETFD) >= 0;
	return n_open;
}
