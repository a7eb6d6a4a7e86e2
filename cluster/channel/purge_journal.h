/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_journal: the write-ahead log of this member's events (purges), in its identity directory.
 * An event is sent only after it is written, so a crash cannot lose one that other members have. A
 * separate thread writes, with one sync for each batch. If the disk fails or hangs, events are sent
 * unsaved.
 *
 * The owner opens and closes the journal. All other calls come from the cluster thread.
 */
#pragma once

#include "cluster/events/purge_message.h"
#include "cluster/identity/pb_decode.h"
#include "core/base/buf.h"
#include "core/event/mailbox.h"

#define JOURNAL_FILE "events"

enum { JOURNAL_MAX_BYTES = 192 * 1024 * 1024 /* it may double before it is compacted */ };

struct journal;

struct journal_out {
	struct mailbox *mailbox; /* the callback runs in its thread */
	/* Everything up to this number is written, or has failed and was logged. */
	void (*written)(void *arg, uint64_t number);
	void *arg;
};

/* Calls fn with each saved event, in order and borrowed. A record that a crash cut short was never
 * sent, and is dropped. A full or read-only disk is only logged. Errors: -ENOMEM, -FORMAT_ENEWER,
 * and file errors. */
int journal_open(const char *dir, void (*fn)(void *arg, const struct signed_event *event),
		 void *arg, const struct journal_out *out, struct journal **ret_journal);
/* Completes all pending writes. NULL is fine. */
void journal_close(struct journal *journal);

/* Calls fn with each event of a journal file, up to the first invalid record. Returns the length of
 * the valid part. */
size_t journal_read(struct span file, void (*fn)(void *arg, const struct signed_event *event),
		    void *arg);
/* Whether the file needs a rewrite with the retained events: it is too long, or a write failed. */
bool journal_needs_rewrite(const struct journal *journal);
/* Its disk was full, read-only, failing or hung, and seems to work again. */
bool journal_can_recover(const struct journal *journal);
/* Appends the record of one event. */
void journal_put(struct buf *out, struct pb_decoder *decoder, const struct signed_event *event);
/* Takes ownership of `records`. With `is_rewrite`, they replace the file. Errors: -ENOMEM; nothing
 * is then written, and written() is not called. */
int journal_write(struct journal *journal, struct buf *records, bool is_rewrite, uint64_t number);
