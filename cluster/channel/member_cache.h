/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache: who lived, and how they were, when this member last knew: kept in the folder of its
 * identity, so that a GTM which starts again answers with it at once. In views such members are
 * marked as remembered, until the living have told us of them, or have had the time to. Who hears
 * nobody keeps its memory, on the disk too.
 *
 * The cluster's thread, or before it runs.
 */
#pragma once

struct cluster;

/* Reads it; nothing there, or nothing of use: nothing is remembered. After the core is there. */
void remembered_load(struct cluster *cluster);
/* Saves what has changed, now and then, and forgets what the living had time to tell. Each second.
 */
void remembered_second(struct cluster *cluster);
/* Saves a last time. Before the core goes. */
void remembered_end(struct cluster *cluster);
