/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_state_channel: a non-blocking stream socket between the two processes of a binary upgrade,
 * for state that is too large for a file. It outlives the upgrade's own connection.
 *
 * The new process attaches one end to its first request. Without a free descriptor, the channel is
 * missing or closed. Implemented in sock_binary_upgrade.c.
 */
#pragma once

struct sock_offer;
struct sock_successor;

/* The old process's end, or -1. Borrowed: valid in the offer's two callbacks. What the first one
 * writes is readable when sock_inherit() returns. */
int sock_offer_channel(const struct sock_offer *offer);
/* The new process's end, which the caller then owns, or -1. NULL is fine. */
int sock_successor_take_channel(struct sock_successor *successor);
