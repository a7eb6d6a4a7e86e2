/* SPDX-License-Identifier: Apache-2.0
 *
 * hash: XXH3, for hash tables, consistent hashing and keys. Any thread.
 *
 * hash_keyed() mixes in a per-process secret: use it for tables with untrusted keys. hash_fixed()
 * gives the same value on every machine: use it where members must make the same choice (steering
 * by prefix, rendezvous hashing).
 */
#pragma once

#include "core/base/span.h"

uint64_t hash_keyed(struct span bytes);
uint64_t hash_fixed(struct span bytes, uint64_t seed);
/* A hash of the file's inode, size and mtime, to detect a change without reading it. A missing file
 * has a stamp too. A NULL path returns the seed. */
uint64_t hash_file_stamp(const char *path, uint64_t seed);
/* A stamp that includes the ctime, so it changes with `chmod`, `chown` and `cp -p`. A NULL path
 * counts as a missing file. */
uint64_t hash_file_status(const char *path, uint64_t seed);
