/* SPDX-License-Identifier: Apache-2.0
 *
 * mock_database: the file is a log of fixed-size states, and each change appends one. The primary
 * reads the last state, and a replica the last one that is older than the lag. A request holds the
 * file's lock from its role check to its write, so a switchover loses no write.
 */
#include "deploy/demo/mock_database.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "core/base/clock.h"

/* The pause exceeds the lag, so the new primary has every write when it starts. */
enum { LAG_US = 1000000, PAUSE_US = 2000000 };

struct mock_state {
	int64_t written_us, writable_from_us; /* Unix time */
	uint64_t counter;
	char primary[MOCK_DATABASE_MAX_REGION_BYTES + 1];
};

/* Finds the last state that was written by `until_us`. Without one, the initial state. */
static int mock_state_read(const struct mock_database *db, int fd, int64_t until_us,
			   struct mock_state *ret_state)
{
	const off_t size = sizeof(struct mock_state), end = lseek(fd, 0, SEEK_END);
	struct mock_state state;

	if (end < 0 || end % size != 0)
		return -EBADMSG;
	for (off_t at = end - size; at >= 0; at -= size) {
		if (pread(fd, &state, sizeof(state), at) != size)
			return -EIO;
		if (state.written_us <= until_us) {
			state.primary[MOCK_DATABASE_MAX_REGION_BYTES] = '\0';
			*ret_state = state;
			return 0;
		}
	}
	*ret_state = (struct mock_state){ 0 };
	snprintf(ret_state->primary, sizeof(ret_state->primary), "%s", db->first_primary);
	return 0;
}

static int mock_state_append(int fd, struct mock_state *state)
{
	state->written_us = wall_read_us();
	return write(fd, state, sizeof(*state)) == sizeof(*state) ? 0 : -EIO;
}

enum mock_operation { MOCK_READ, MOCK_WRITE, MOCK_CHECK, MOCK_PROMOTE };

static int mock_transaction(const struct mock_database *db, int fd, const char *region,
			    enum mock_operation operation, struct mock_database_result *ret_result)
{
	const int64_t now_us = wall_read_us();
	struct mock_state state;

	int r = mock_state_read(db, fd, INT64_MAX, &state);
	if (r < 0)
		return r;
	bool is_chosen = strcmp(state.primary, region) == 0;
	bool is_primary = is_chosen && now_us >= state.writable_from_us;
	bool needs_primary = operation == MOCK_WRITE || operation == MOCK_CHECK;

	if (operation == MOCK_WRITE && is_primary) {
		state.counter++;
		r = mock_state_append(fd, &state);
	} else if (operation == MOCK_PROMOTE && !is_chosen) {
		snprintf(state.primary, sizeof(state.primary), "%s", region);
		state.writable_from_us = now_us + PAUSE_US;
		r = mock_state_append(fd, &state);
	}
	if (r == 0 && !is_primary)
		r = mock_state_read(db, fd, now_us - LAG_US, &state);
	if (r < 0)
		return r;
	*ret_result = (struct mock_database_result){
		.status = needs_primary && !is_primary ? 503 : 200,
		.refused_read_only = operation == MOCK_WRITE && !is_primary,
		.role = is_primary ? "primary" : "replica",
		.counter = state.counter,
	};
	return MOCK_DATABASE_ANSWERED;
}

int mock_database_request(const struct mock_database *db, const char *region,
			  enum http_method method, struct span path,
			  struct mock_database_result *ret_result)
{
	const bool is_safe = http_method_is_safe(method);
	enum mock_operation operation;

	if (span_eq(path, SPAN_LIT("/counter")))
		operation = is_safe ? MOCK_READ : MOCK_WRITE;
	else if (span_eq(path, SPAN_LIT("/primary")))
		operation = MOCK_CHECK;
	else if (span_eq(path, SPAN_LIT("/promote")) && !is_safe)
		operation = MOCK_PROMOTE;
	else
		return MOCK_DATABASE_OTHER_PATH;

	int fd = open(db->file, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	int r = flock(fd, LOCK_EX) < 0 ? -errno : 0;
	if (r == 0)
		r = mock_transaction(db, fd, region, operation, ret_result);
	close(fd);
	return r;
}
