/* SPDX-License-Identifier: Apache-2.0
 *
 * report_html: renders a report as one HTML file, without scripts or external requests. Pure.
 */
#pragma once

#include "core/base/json.h"

void report_html_write(struct buf *out, const json_t *report); /* any JSON is safe */
