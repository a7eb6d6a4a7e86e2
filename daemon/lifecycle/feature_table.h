/* SPDX-License-Identifier: Apache-2.0
 *
 * feature_table: calls the hooks of all features (daemon/feature/feature.h). Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

enum { MAX_FEATURES = 16 };

struct features {
	struct feature_env env;     /* set by the caller before features_open() */
	void *states[MAX_FEATURES]; /* NULL: off or closed */
};

/* Errors: those of the features. Call features_close() in either case. */
int features_open(struct features *features);
int features_joined(struct features *features);
void features_view_changed(struct features *features);
void features_upgrade_begins(struct features *features);
void features_close(struct features *features); /* a second call does nothing */
