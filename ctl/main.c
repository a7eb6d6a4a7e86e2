/* SPDX-License-Identifier: Apache-2.0
 *
 * main: the entry point of meridianctl. Each command has its own file in ctl/cmd/.
 */
#include <stdio.h>

#include "core/net/http_client.h"
#include "ctl/lib/release_check.h"

int main(int argc, char **argv)
{
	struct local_admin local = { .address = NULL };
	struct release_check release = { .is_done = false };
	struct ctl ctl = { .out_file = stdout,
			   .err_file = stderr,
			   .api.local = &local,
			   .api.release = &release,
			   .send = release_check_send,
			   .wait_ms = 10000 };

	release.ctl = &ctl;
	http_client_allow_nss();
	buf_init(&ctl.out, COMMAND_MAX_OUTPUT_BYTES);
	buf_init(&ctl.err, COMMAND_MAX_OUTPUT_BYTES);
	int status = command_run(&ctl, argc, argv);
	bool is_written = command_flush(&ctl);
	json_decref(release.too_old);
	buf_fini(&ctl.out);
	buf_fini(&ctl.err);
	return is_written ? status : COMMAND_FAILED;
}
