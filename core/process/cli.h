/* SPDX-License-Identifier: Apache-2.0
 *
 * cli: the command line that all our daemons share.
 *
 *     PROGRAM [--ready-fd N] FILE    serve as FILE says
 *     PROGRAM --check FILE           say all that is wrong with FILE; 78 when something is
 *     PROGRAM --reload FILE          reload the one that serves FILE, or upgrade it
 *     PROGRAM --print-config-help    print every key and variable of the file, in Markdown
 *     PROGRAM --version
 */
#pragma once

#include "core/conf/common_conf.h"
#include "core/conf/variables.h"
#include "core/process/process.h"

struct program_start {
	struct loop *loop;
	const char *path; /* of the configuration; for reloads */
	void *plan;       /* what read() made; the program keeps a reference of its own */
	int ready_fd;     /* -1: none */
};

enum program_read_outcome {
	PROGRAM_READ = 0,  /* `errors` says what is odd, a line each */
	PROGRAM_WRONG = 1, /* the file is: `errors` says it, likewise */
};

struct program {
	const char *name;
	const struct conf_section *section;
	const struct var_def *variables; /* that its values may hold; NULL: none */
	/* Reads the file and all that it names. Negative: -errno. */
	int (*read)(const char *path, struct buf *errors, void **ret_plan);
	/* With --check only: adds warnings about a valid plan, a line each. NULL is fine. */
	void (*check)(const void *plan, const char *path, struct buf *warnings);
	const struct log_section *(*log)(const void *plan);
	void (*unref)(void *plan);
	/* Serves until the end of the process; its exit status. */
	enum process_exit (*serve)(const struct program_start *start);
};

/* All of main(). */
int program_main(const struct program *program, int argc, char **argv);
