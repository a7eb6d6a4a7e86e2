/* SPDX-License-Identifier: Apache-2.0
 *
 * report_html: a report as one HTML file, without a script and without a request to anybody. Pure.
 */
#pragma once

#include "core/base/json.h"

void page_write(struct buf *out, const json_t *report); /* any JSON is safe */
