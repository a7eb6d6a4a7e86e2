/* SPDX-License-Identifier: Apache-2.0
 *
 * event_journal: our own events on disk, in the folder of our identity: an event is told to others
 * when it is written, so that no crash makes us forget what they know of us. A thread of its own
 * writes, and syncs once for all that has come meanwhile.
 *
 * Opened and closed by who owns it; the rest is the cluster's thread.
 */
#pragma once

#include "cluster/events/event.h"
#include "cluster/identity/pb_decode.h"
#include "core/base/buf.h"
#include "core/event/mailbox.h"

#define JOURNAL_FILE "events"

enum { JOURNAL_MAX_BYTES = 192 * 1024 * 1024 /* it doubles before it is written anew */ };

struct journal;

struct journal_out {
	struct mailbox *mailbox; /* where the others run */
	/* All up to this number is written, or cannot be, which was logged. */
	void (*written)(void *arg, uint64_t number);
	void *arg;
};

/* Reads what is there: fn with each event, in order, borrowed for the call. What a crash has cut
 * off in the middle was told to nobody. A full or read-only disk is only logged.
 * Errors: -ENOMEM, -FORMAT_ENEWER, those of the file. */
int journal_open(const char *folder, void (*fn)(void *arg, const struct signed_event *event),
		 void *arg, const struct journal_out *out, struct journal **ret_journal);
/* All is written when it returns. NULL is fine. */
void journal_close(struct journal *journal);

/* What such a file holds: fn with each event, up to the first that is none. How many bytes they
 * are. */
size_t journal_read(struct span file, void (*fn)(void *arg, const struct signed_event *event),
		    void *arg);
/* It is to be written anew, with what is still kept: it is long, or a disk has failed. */
bool journal_wants_all(const struct journal *journal);
/* Its disk was full or read-only, and has space now. */
bool journal_can_recover(const struct journal *journal);
/* One event as the file has it. */
void journal_put(struct buf *out, struct door *door, const struct signed_event *event);
/* `records` is moved. `is_whole`: in the place of all that is there. Errors: -ENOMEM: nothing is
 * written, and no word comes. */
int journal_write(struct journal *journal, struct buf *records, bool is_whole, uint64_t number);
