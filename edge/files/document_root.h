/* SPDX-License-Identifier: Apache-2.0
 *
 * document_root: which file of a folder answers a request for a path. Made once for a route, then
 * read by any thread: a worker looks without ever waiting for a disk, and where that does not do, a
 * thread of thread_pool.h looks in the same way and may.
 */
#pragma once

#include "edge/files/mime_types.h"
#include "edge/files/open_file_cache.h"

struct files_conf {
	bool set;
	const char *root;
	bool strip_prefix;  /* the route's prefix is no part of the files' paths */
	const char **index; /* names; not set: index.html */
	size_t n_index;
	bool index_set;
	const char **try; /* not given: $path, $path/ */
	size_t n_try;
	int64_t expires_ms;         /* 0: nothing is said */
	const char *cache_control;  /* NULL: with `expires` "public" */
	const char **precompressed; /* codings, of equals the first */
	size_t n_precompressed;
	int symlinks; /* enum file_links */
	bool hidden;
	bool growing; /* files may become longer while they are sent */
	struct file_type_conf *types;
	size_t n_types;
	const char *default_type, *charset;
};

struct files;

enum { FILES_TEXT = 160 };

/* The configuration is borrowed. `prefix` of the paths goes before a file is looked for; empty: it
 * stays. `reterr` has FILES_TEXT bytes, and *ret_place is the value that is wrong. Errors: -EINVAL,
 * -ENOMEM. */
int files_new(const struct files_conf *conf, struct span prefix, struct files **ret_files,
	      const void **ret_place, char *reterr);
void files_free(struct files *files); /* NULL is fine */
const struct files_conf *files_conf(const struct files *files);
/* Cache-Control; empty: nothing is said. */
struct span files_cache_control(const struct files *files);

enum files_outcome {
	FILES_FOUND = 0,
	FILES_SLASH = 1,   /* it is a folder that has an index, and the path lacks its last slash */
	FILES_NONE = 2,    /* `status` */
	FILES_REFUSED = 3, /* something is there that is not given out */
	FILES_LATER = 4,   /* not without waiting for a disk */
};

struct files_found {
	struct file *file; /* FILES_FOUND: a reference */
	unsigned status;   /* FILES_NONE */
};

/* `path`: in its normal form (path_normalize). With a shelf it never waits; without one it may, and
 * what it finds is for the shelf. Errors: -EMFILE, -EIO and the like. */
int files_find(const struct files *files, struct span path, struct file_shelf *shelf,
	       struct files_found *ret_found);
/* Of the codings that the file has, the one that the client likes best; NULL: as it is. */
struct file *files_coded(const struct files *files, const struct file *file,
			 const struct http_head *request, struct span *ret_name);
/* Of a configuration: "br", "gzip", "zstd"; false: none that is known. */
bool files_coding_find(struct span name, enum http_coding *ret_coding);
