/* SPDX-License-Identifier: Apache-2.0
 *
 * credential_source: what a rule has read from a file or fetched from a URL (users, keys), and goes
 * on with for as long as nothing better comes. The control thread looks after it; workers look at
 * what is known now. It outlives a reload: the next rule of the same place shares it.
 */
#pragma once

#include "core/base/buf.h"
#include "core/event/file_watch.h"
#include "core/event/snapshot.h"
#include "core/net/http_client.h"
#include "edge/guard/warnings.h"

/* What was made of the text, immutable: the first member of what a reader makes. */
struct kept_text {
	struct snapshot snapshot;
	uint64_t version; /* of this place: each has its own */
	bool slow;        /* to check something by it takes longer than some 50 us (auth_cache.h) */
	struct kept_text *older;        /* for credential_source.c, once there is a newer one */
	struct guard_warnings warnings; /* lines or keys that can never match */
};

enum { KEPT_ERROR_BYTES = 160 };

struct kept_setup {
	/* Makes one reference of a text. Any thread. Errors: -ENOMEM; -EINVAL: `reterr`
	 * (KEPT_ERROR_BYTES) says what is wrong, and nothing that is secret. */
	int (*read)(struct span text, int arg, struct kept_text **ret_made, char *reterr);
	int arg;          /* for it: another makes another place */
	const char *file; /* copied, as are the others; or: */
	const char *url;
	const char *ca_file; /* for the URL; NULL: the system's */
	int64_t refresh_ms;  /* of the URL */
	size_t max_bytes;
};

struct kept;

/* What the control thread lends. */
struct kept_fetch;
struct kept_care {
	struct loop *loop;
	struct file_watch *watch;
	struct fetcher *fetcher;
	struct errands *readers; /* read and parse files; NULL: the control thread does */
	/* Takes a reference until each worker is in another turn than now. NULL: there are none. */
	void (*outlast)(struct snapshot *snapshot, void *arg);
	void *arg;
	LIST_HEAD(, kept_fetch) fetches; /* under way */
};

/* A file is read at once; a URL is fetched when it is tended. `before` (NULL: none) is shared when
 * it is of the same place. One reference. Any thread. Errors: -ENOMEM; -EINVAL: `reterr` says it.
 */
int kept_new(const struct kept_setup *setup, struct kept *before, struct kept **ret_kept,
	     char *reterr);
struct kept *kept_ref(struct kept *kept);
void kept_unref(struct kept *kept); /* any thread; NULL is fine */
/* What is known; NULL: nothing yet. For a worker, until its callback returns; who needs it for
 * longer takes a reference. */
struct kept_text *kept_look(struct kept *kept);
/* Adds the warnings about the file's current content. `place`: the value that names the file. */
void kept_warn(struct kept *kept, const void *place, struct guard_warnings *warnings);
/* Somebody misses what a newer text may have. True: one is fetched soon, so that it is worth asking
 * again once kept_answers() has grown. False: it is too early for that. Any thread. */
bool kept_want(struct kept *kept);
uint64_t kept_answers(struct kept *kept); /* of the URL, good and bad; any thread */

/* ---- the control thread ------------------------------------------------------------------------
 */

/* When `care->watch` says so: reads a file that has changed, fetches what has grown old. True: the
 * file is being written or read. */
bool kept_tend(struct kept *kept, struct kept_care *care);
void kept_care_end(struct kept_care *care); /* before the fetcher is freed */
