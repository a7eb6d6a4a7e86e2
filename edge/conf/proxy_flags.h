/* SPDX-License-Identifier: Apache-2.0
 *
 * proxy_flags: turns `meridian-edge --from ADDRESS --to ORIGIN` into the text of a configuration
 * file. The edge runs that text, and --print-config prints it. Main thread.
 */
#pragma once

#include "core/conf/conf.h"
#include "core/process/daemon_cli.h"

/* Indexes of proxy_flag_table. */
enum proxy_flag {
	PROXY_FLAG_FROM,
	PROXY_FLAG_TO,
	PROXY_FLAG_USER,
	PROXY_FLAG_STATE_DIRECTORY,
	PROXY_FLAG_AGREE_TO_TERMS, /* this and the following apply only to HTTPS */
	PROXY_FLAG_CONTACT,
	PROXY_FLAG_DIRECTORY,
	PROXY_FLAG_DIRECTORY_CA,
	PROXY_FLAG_ROOTS,
	PROXY_FLAG_HTTP_PORT,
	N_PROXY_FLAGS
};
extern const struct cli_flag proxy_flag_table[N_PROXY_FLAGS + 1];

/* As cli_generator.generate. It changes nothing on disk. */
bool proxy_flags_generate(const struct cli_argument *args, size_t n, struct buf *yaml,
			  struct buf *error);
