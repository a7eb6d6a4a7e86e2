/* SPDX-License-Identifier: Apache-2.0
 *
 * import_report: records and prints the findings about directives.
 */
#pragma once

#include "ctl/import/import.h"

/* Records "FILE:LINE: KIND: NAME: message", once. An error names the nearest alternative. */
__attribute__((format(printf, 4, 5))) void import_report(struct import *import,
							 const struct directive *directive,
							 enum finding_kind kind, const char *fmt,
							 ...);
/* Warns, once, that the edge does not extend the X-Forwarded-For of an untrusted sender. */
void import_report_forwarded_for(struct import *import, const struct directive *directive);
/* Appends the findings of one kind by file and line, each after `prefix`. */
void import_report_print(const struct import *import, enum finding_kind kind, const char *prefix,
			 struct buf *out);
