/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_tables: signs what a plan's steer tables answer, where their names are in signed zones.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct gtm_seal {
	const struct gtm_plan *plan;
	const struct zone_set *zones; /* the current versions */
	struct sign_book *book;       /* NULL: no steered name is in a signed zone */
};
/* Before anybody else sees the table, on the thread that has the book. Errors: -ENOMEM, -EIO. */
int gtm_seal(const struct gtm_seal *seal, struct steer_table *table);
