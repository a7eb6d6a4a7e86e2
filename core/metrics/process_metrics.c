/* SPDX-License-Identifier: Apache-2.0
 *
 * process_metrics: a value that the kernel does not report is omitted.
 */
#include "core/metrics/process_metrics.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/base/version.h"

enum { MAX_LISTED_FDS = 16384, STATM_BYTES = 8192 };

enum { BUILD, STARTED, CPU, RESIDENT, OPEN_FDS, MAX_FDS };
/* clang-format off */
static const struct metric_def defs[] = {
	[BUILD]    = { "meridian_build_info",           METRIC_GAUGE,   "Is always 1. The labels give the program name, its version and its commit." },
	[STARTED]  = { "process_start_time_seconds",    METRIC_GAUGE,   "Reports the Unix time at which the process started." },
	[CPU]      = { "process_cpu_seconds_total",     METRIC_COUNTER, "Counts the user and system CPU time of all threads, in seconds." },
	[RESIDENT] = { "process_resident_memory_bytes", METRIC_GAUGE,   "Reports the resident memory size (RSS) of the process, in bytes." },
	[OPEN_FDS] = { "process_open_fds",              METRIC_GAUGE,   "Reports the number of open file descriptors. On Linux older than 6.2, the metric is absent when 16,384 or more are open." },
	[MAX_FDS]  = { "process_max_fds",               METRIC_GAUGE,   "Reports the limit on open file descriptors." },
};
/* clang-format on */

static void emit_resident_memory(struct metric_scrape *scrape)
{
	CLEANUP(buf_fini) struct buf file;
	struct span mapped, resident;
	uint64_t n_pages;

	buf_init(&file, STATM_BYTES);
	if (small_file_read("/proc/self/statm", &file) < 0)
		return;
	struct span rest = buf_span(&file);
	if (span_cut(&rest, ' ', &mapped) && span_cut(&rest, ' ', &resident) &&
	    span_to_u64(resident, UINT64_MAX, &n_pages))
		metric_emit(scrape, &defs[RESIDENT], NULL, (double)n_pages * getpagesize());
}

/* Older kernels report no count, and listing a million would delay health checks. */
int64_t process_metrics_count_fds(void)
{
	struct stat st;
	int64_t n = -3; /* ".", ".." and the listing's own fd */

	if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0)
		return st.st_size;
	DIR *dir = opendir("/proc/self/fd");
	if (!dir)
		return 0;
	while (n < MAX_LISTED_FDS && readdir(dir))
		n++;
	closedir(dir);
	return n < MAX_LISTED_FDS ? n : 0;
}

static void emit_process_metrics(struct metric_scrape *scrape, void *arg)
{
	const struct process_metrics *metrics = arg;
	int64_t n_fds = process_metrics_count_fds();
	struct timespec cpu;
	struct rlimit limit;

	metric_emit(scrape, &defs[BUILD],
		    METRIC_LABELS("program", metrics->program, "version", MERIDIAN_VERSION,
				  "commit", version_commit),
		    1);
	metric_emit(scrape, &defs[STARTED], NULL, (double)metrics->started_s);
	if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0)
		metric_emit(scrape, &defs[CPU], NULL,
			    (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
	if (n_fds > 0)
		metric_emit(scrape, &defs[OPEN_FDS], NULL, (double)n_fds);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
		metric_emit(scrape, &defs[MAX_FDS], NULL, (double)limit.rlim_cur);
	emit_resident_memory(scrape);
}

void process_metrics_start(struct process_metrics *metrics, const char *program)
{
	*metrics = (struct process_metrics){
		.source = { .fn = emit_process_metrics, .arg = metrics },
		.program = program,
		.started_s = time(NULL),
	};
	metric_source_add(&metrics->source);
}

void process_metrics_stop(struct process_metrics *metrics)
{
	metric_source_remove(&metrics->source);
}
