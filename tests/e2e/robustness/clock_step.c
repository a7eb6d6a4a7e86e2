// SPDX-License-Identifier: Apache-2.0
/*
 * An LD_PRELOAD library that shifts a process's wall clock by the seconds in the file
 * $CLOCK_STEP_FILE, an int64_t that may change at any time. Time namespaces cannot shift the wall
 * clock, and libfaketime conflicts with the sanitizers. File times and absolute timeouts are not
 * shifted.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const int64_t no_step;
static const volatile int64_t *step_s = &no_step;
static int (*real_gettime)(clockid_t, struct timespec *);
static int (*real_recvmmsg)(int, struct mmsghdr *, unsigned int, int, struct timespec *);

__attribute__((constructor)) static void map_step_file(void)
{
	const char *path = getenv("CLOCK_STEP_FILE");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *mapping = mmap(NULL, sizeof(*step_s), PROT_READ, MAP_SHARED, fd, 0);

	if (mapping == MAP_FAILED)
		abort();
	close(fd);
	step_s = mapping;
	real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
	real_recvmmsg = dlsym(RTLD_NEXT, "recvmmsg");
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
	int r = real_gettime ? real_gettime(clock, now)
			     : (int)syscall(SYS_clock_gettime, clock, now);

	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
		now->tv_sec += *step_s;
	return r;
}

time_t time(time_t *ret)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME_COARSE, &now);
	if (ret)
		*ret = now.tv_sec;
	return now.tv_sec;
}

int gettimeofday(struct timeval *ret, void *zone)
{
	struct timespec now;

	(void)zone;
	clock_gettime(CLOCK_REALTIME, &now);
	TIMESPEC_TO_TIMEVAL(ret, &now);
	return 0;
}

/* Shifts the kernel's arrival times. */
int recvmmsg(int fd, struct mmsghdr *messages, unsigned int max, int flags,
	     struct timespec *timeout)
{
	int n = real_recvmmsg(fd, messages, max, flags, timeout);

	for (int i = 0; i < n; i++) {
		struct msghdr *message = &messages[i].msg_hdr;

		for (struct cmsghdr *c = CMSG_FIRSTHDR(message); c; c = CMSG_NXTHDR(message, c))
			if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_TIMESTAMPNS)
				((struct timespec *)CMSG_DATA(c))->tv_sec += *step_s;
	}
	return n;
}
