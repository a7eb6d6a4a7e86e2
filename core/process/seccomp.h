/* SPDX-License-Identifier: Apache-2.0
 *
 * seccomp: the system calls that a serving process may still make.
 *
 * The list is core/process/seccomp_calls.def. A call that is not on it fails with EPERM, is counted
 * by its name, and the process goes on: who serves has one feature less, not one region. What glibc
 * tries and can do without (clone3, calls younger than libseccomp) fails with ENOSYS and counts
 * nothing. Other processes can't be started at all. The filter holds for the whole process until
 * its end, and for its children, which it has none of: a successor is started by somebody else.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum sandbox_mode {
	SANDBOX_ENFORCE,
	SANDBOX_LOG, /* nothing is refused; what would be stands in the kernel's log (type=1326) */
	SANDBOX_OFF,
};

/* By the main thread; it holds for threads that are there, too. Sets no_new_privs. Where it is
 * enforced already nothing changes. Errors:
 * -EINVAL, -ENOSYS, …: this kernel has no such filters, and nothing has changed. */
int sandbox_enter(enum sandbox_mode mode);

/* Becomes readable when a call was refused. Owned by the sandbox; -1: nothing is enforced. */
int sandbox_fd(void);
struct sandbox_refusal {
	const char *call; /* its name, or "call-N"; borrowed for the call */
	uint32_t times;   /* since the last time that anybody has asked */
	bool is_first;    /* of this name, in the life of this process */
};
/* Hands over what was refused since the last time. Main thread. */
void sandbox_read_refused(void (*on_refused)(void *arg, const struct sandbox_refusal *refusal),
			  void *arg);
