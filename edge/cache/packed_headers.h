/* SPDX-License-Identifier: Apache-2.0
 *
 * packed_headers: serializes headers for the memory and disk caches. Each has its id, two lengths,
 * its name and its value. Bytes from disk must be validated before they are read.
 */
#pragma once

#include "edge/http/message.h"

size_t packed_size(const struct http_head *head);
/* Writes packed_size() bytes. */
void packed_write(const struct http_head *head, uint8_t *at);
/* Validates untrusted bytes. Invalid ones must not be read: a value could hold a line break. */
bool packed_is_valid(struct span packed);
/* Appends the headers to `head`, which borrows their names and values from the input. Errors:
 * -ENOBUFS; -EBADMSG if the input is malformed. */
int packed_read(struct span packed, struct http_head *head);
