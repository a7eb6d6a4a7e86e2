// SPDX-License-Identifier: Apache-2.0
/*
 * An LD_PRELOAD library that injects the faults in the file $HOST_FAULTS_FILE, a struct faults that
 * may change at any time. Time namespaces cannot shift the wall clock, and libfaketime conflicts
 * with the sanitizers. File times and absolute timeouts are not shifted. A FUSE mount cannot make
 * the files hang that are open already.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

struct faults {
	int64_t step_s;       /* of the wall clock */
	uint64_t hung_device; /* writes to its files block; 0: none */
};

static const struct faults no_faults;
static const volatile struct faults *faults = &no_faults;
static int (*real_gettime)(clockid_t, struct timespec *);
static int (*real_recvmmsg)(int, struct mmsghdr *, unsigned int, int, struct timespec *);

__attribute__((constructor)) static void map_faults_file(void)
{
	const char *path = getenv("HOST_FAULTS_FILE");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *mapping = mmap(NULL, sizeof(*faults), PROT_READ, MAP_SHARED, fd, 0);

	if (mapping == MAP_FAILED)
		abort();
	close(fd);
	faults = mapping;
	real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
	real_recvmmsg = dlsym(RTLD_NEXT, "recvmmsg");
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
	int r = real_gettime ? real_gettime(clock, now)
			     : (int)syscall(SYS_clock_gettime, clock, now);

	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
		now->tv_sec += faults->step_s;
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
				((struct timespec *)CMSG_DATA(c))->tv_sec += faults->step_s;
	}
	return n;
}

static void wait_for_disk(int fd)
{
	struct stat file;

	while (faults->hung_device && fstat(fd, &file) == 0 && file.st_dev == faults->hung_device)
		nanosleep(&(struct timespec){ .tv_nsec = 50000000 }, NULL);
}

/* Calls the next definition, which may be a sanitizer's. */
#define HANGING(type, name, parameters, ...)                                                       \
	type name parameters                                                                       \
	{                                                                                          \
		static __typeof__(name) *next;                                                     \
                                                                                                   \
		wait_for_disk(fd);                                                                 \
		next = next ?: dlsym(RTLD_NEXT, #name);                                            \
		return next(__VA_ARGS__);                                                          \
	}

HANGING(int, fsync, (int fd), fd)
HANGING(int, fdatasync, (int fd), fd)
HANGING(ssize_t, write, (int fd, const void *at, size_t n), fd, at, n)
HANGING(ssize_t, writev, (int fd, const struct iovec *parts, int n), fd, parts, n)
HANGING(ssize_t, pwrite, (int fd, const void *at, size_t n, off_t to), fd, at, n, to)
HANGING(ssize_t, pwritev, (int fd, const struct iovec *parts, int n, off_t to), fd, parts, n, to)
