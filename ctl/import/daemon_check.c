/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/daemon_check.h"

#include <sys/mman.h>

#include "core/base/error.h"
#include "ctl/lib/spawn.h"

struct memory_file memory_file_of(struct span text)
{
	struct memory_file file = { .fd = memfd_create("import", 0) };
	int r = file.fd < 0 ? err_new(-errno) : fd_write_all(file.fd, text);

	if (r < 0) {
		memory_file_close(&file);
		file.fd = r;
	}
	(void)snprintf(file.path, sizeof(file.path), "/proc/self/fd/%d", file.fd);
	return file;
}

void memory_file_close(struct memory_file *file)
{
	if (file->fd >= 0)
		close(file->fd);
}

bool daemon_check_run(struct ctl *ctl, const char *daemon, const struct memory_file *file,
		      int stream, struct buf *out)
{
	char program[SMALL_FILE_PATH_MAX];
	const union program_words words = { { sibling_program(daemon, program), "--check",
					      "--list-findings", file->path } };
	int r = file->fd < 0 ? file->fd : spawn_and_read(words, stream, out);

	if (r >= 0 && r != COMMAND_USAGE)
		return r == 0;
	command_warn(
		ctl,
		"the result is not checked, because %s cannot run (%s); run `%s --check` on it",
		daemon, r < 0 ? err_text(r) : "it is older than meridianctl", daemon);
	return true;
}

bool daemon_check_next(struct span *rest, struct daemon_finding *ret_finding)
{
	struct span line, label = SPAN_NONE, effect;

	if (!rest->len || !span_cut(rest, '\n', &line))
		return false;
	(void)span_cut(&line, '\t', &label);
	(void)span_cut(&line, '\t', &effect);
	*ret_finding = (struct daemon_finding){
		.is_warning = span_ends(label, SPAN_LIT("warning")),
		.depends_on_host = span_starts(label, SPAN_LIT("host-")),
		.text = line,
	};
	return true;
}

bool daemon_check_locate(struct daemon_finding *finding, const struct memory_file *file)
{
	struct span rest = finding->text, part;
	uint64_t line;

	if (!span_cut(&rest, ':', &part) || !span_eq(part, span_str(file->path)) ||
	    !span_cut(&rest, ':', &part) || !span_to_u64(part, SIZE_MAX, &line))
		return false;
	finding->line = line;
	finding->text = span_trim(span_from(rest, span_find(rest, ' ')));
	return true;
}
