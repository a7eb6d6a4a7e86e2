/* SPDX-License-Identifier: Apache-2.0
 *
 * route53_command: `meridianctl import route53` reads the listings, has the GTM check their
 * translation, and writes the files.
 */
#pragma once

#include "ctl/lib/command.h"

struct route53_options {
	const char *out, *zone, *name_servers; /* or NULL */
	bool is_partial, is_private;
};

/* Returns enum command_exit. */
int route53_command_run(struct ctl *ctl, const struct route53_options *options, char *const *paths,
			size_t n_paths);
