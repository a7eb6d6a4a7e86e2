/* SPDX-License-Identifier: Apache-2.0
 *
 * document_root: tries the configured paths in order until one names a file.
 */
#include "edge/files/document_root.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/http/path.h"

/* An entry of `try`: the text before and after the request path. */
struct
try {
	struct span before, after;
	bool has_path;
	bool folder; /* ends with a slash: look for an index file */
};

struct files {
	const struct files_conf *conf;
	uint64_t id; /* never reused, because it is part of the open file cache's keys */
	struct span prefix;
	struct file_types *types;
	struct try *tries;
	size_t n_tries;
	unsigned status; /* sent when no entry matches */
	enum http_coding codings[HTTP_N_CODINGS];
	size_t n_codings;
	char *cache_control; /* NULL: no header */
};

/* ---- configuration ---- */

/* The codings of precompressed files, and their file name suffixes. */
static const struct coding {
	struct span name, ending;
} codings[HTTP_N_CODINGS] = {
	[HTTP_CODING_BR] = { { (const uint8_t *)"br", 2 }, { (const uint8_t *)".br", 3 } },
	[HTTP_CODING_GZIP] = { { (const uint8_t *)"gzip", 4 }, { (const uint8_t *)".gz", 3 } },
	[HTTP_CODING_ZSTD] = { { (const uint8_t *)"zstd", 4 }, { (const uint8_t *)".zst", 4 } },
};

bool files_coding_find(struct span name, enum http_coding *ret_coding)
{
	for (size_t i = 0; i < ARRAY_LEN(codings); i++) {
		if (codings[i].name.len && span_eq(codings[i].name, name)) {
			*ret_coding = (enum http_coding)i;
			return true;
		}
	}
	return false;
}

/* Returns 0 unless the text is a status from 400 to 599. */
static unsigned status_of(const char *text)
{
	uint64_t status;

	return span_to_u64(span_str(text), 599, &status) && status >= 400 ? (unsigned)status : 0;
}

/* Returns an error message, or NULL. */
static const char *try_read(const char *text, struct try *try)
{
	static const struct span variable = { (const uint8_t *)"$path", 5 };
	struct span whole = span_str(text);
	size_t dollar = span_find(whole, '$');

	*try = (struct try){ .before = span_first(whole, dollar),
			     .folder = span_ends(whole, SPAN_LIT("/")) };
	if (dollar == whole.len)
		return text[0] == '/'
			       ? NULL
			       : "expected \"$path\", a path that begins with \"/\", or a status";
	struct span rest = span_from(whole, dollar);
	if (!span_starts(rest, variable) || span_find(span_from(rest, 1), '$') < rest.len - 1)
		return "the only variable allowed here is \"$path\", at most once";
	if (dollar && text[0] != '/')
		return "expected a path that begins with \"/\" or \"$path\"";
	try->has_path = true;
	try->after = span_from(rest, variable.len);
	return NULL;
}

static int tries_make(struct files *files, const void **ret_place, char *reterr)
{
	static const char *const usual[] = { "$path", "$path/" };
	const struct files_conf *conf = files->conf;
	const char *const *texts = conf->n_try ? conf->
	try : usual
		;
	size_t n = conf->n_try ? conf->n_try : ARRAY_LEN(usual);

	files->status = 404;
	files->tries = calloc(n, sizeof(*files->tries));
	if (!files->tries)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		unsigned status = i + 1 == n ? status_of(texts[i]) : 0;
		const char *fault =
			status ? NULL : try_read(texts[i], &files->tries[files->n_tries]);
		if (fault) {
			*ret_place = &texts[i];
			snprintf(reterr, FILES_TEXT, "%s", fault);
			return err_new(-EINVAL);
		}
		if (status)
			files->status = status;
		else
			files->n_tries++;
	}
	return 0;
}

static void codings_make(struct files *files)
{
	const struct files_conf *conf = files->conf;
	enum http_coding coding;
	unsigned seen = 0;

	for (size_t i = 0; i < conf->n_precompressed; i++) {
		if (!files_coding_find(span_str(conf->precompressed[i]), &coding) ||
		    (seen & HTTP_CODING_BIT(coding)))
			continue;
		seen |= HTTP_CODING_BIT(coding);
		files->codings[files->n_codings++] = coding;
	}
}

static int cache_control_make(struct files *files)
{
	const struct files_conf *conf = files->conf;
	const char *word = conf->cache_control ? conf->cache_control : "public";
	int n = 0;

	if (conf->expires_ms)
		n = asprintf(&files->cache_control, "%s, max-age=%lld", word,
			     (long long)(conf->expires_ms / 1000));
	else if (conf->cache_control)
		n = asprintf(&files->cache_control, "%s", word);
	if (n >= 0)
		return 0;
	files->cache_control = NULL;
	return err_new(-ENOMEM);
}

int files_new(const struct files_conf *conf, struct span prefix, struct files **ret_files,
	      const void **ret_place, char *reterr)
{
	static _Atomic uint64_t n_made;
	struct files *files = calloc(1, sizeof(*files));

	if (!files)
		return err_new(-ENOMEM);
	files->conf = conf;
	files->id = n_made++;
	files->prefix = prefix;
	codings_make(files);
	int r = tries_make(files, ret_place, reterr);
	if (r == 0)
		r = cache_control_make(files);
	if (r == 0)
		r = file_types_new(conf->types, conf->n_types, conf->charset, conf->default_type,
				   &files->types);
	if (r < 0) {
		files_free(files);
		return err_pass(r);
	}
	*ret_files = files;
	return 0;
}

void files_free(struct files *files)
{
	if (!files)
		return;
	file_types_free(files->types);
	free(files->tries);
	free(files->cache_control);
	free(files);
}

const struct files_conf *files_conf(const struct files *files)
{
	return files->conf;
}

struct span files_cache_control(const struct files *files)
{
	return span_str(files->cache_control);
}

/* ---- opening one name ---- */

/* `key` is the root's id, the name ("/docs/index.html", or empty for the root), and a NUL. */
struct search {
	const struct files *files;
	struct file_shelf *shelf; /* NULL: the search may block */
	struct file *root;        /* a reference */
	struct span path;
	bool refused;
	size_t len; /* of the name */
	uint8_t key[sizeof(uint64_t) + PATH_MAX];
};

static char *name_of(struct search *search)
{
	return (char *)search->key + sizeof(uint64_t);
}

static struct span key_of(const struct search *search)
{
	return span_of(search->key, sizeof(uint64_t) + search->len);
}

/* Truncates the name to `len` and appends `text`. Returns false if the result is too long. */
static bool name_add(struct search *search, size_t len, struct span text)
{
	if (text.len >= PATH_MAX - len)
		return false;
	if (text.len)
		memcpy(name_of(search) + len, text.at, text.len);
	search->len = len + text.len;
	name_of(search)[search->len] = '\0';
	return true;
}

static int name_open(struct search *search, struct file **ret_file)
{
	const struct file_place place = {
		.folder_fd = search->root->fd,
		.name = search->len ? name_of(search) + 1 : ".",
		.links = (enum file_links)search->files->conf->symlinks,
		.may_wait = !search->shelf,
		.key = key_of(search),
	};

	return err_pass(file_open(&place, ret_file));
}

/* "x" becomes "x-gzip", so that two codings of a file never share an ETag, whatever their times. */
static void etag_mark(struct file *coded, struct span name)
{
	size_t end = strlen(coded->etag) - 1;

	snprintf(coded->etag + end, sizeof(coded->etag) - end, "-%.*s\"", SPAN_FMT(name));
}

/* Ignores a precompressed file that is older than the original. Whole seconds are compared, because
 * some tools store no more. Returns FILE_WOULD_BLOCK, or FILE_OPEN even if none exists. */
static int coded_find(struct search *search, struct file *file)
{
	size_t len = search->len;
	int r = FILE_OPEN;

	for (size_t i = 0; i < search->files->n_codings && r != FILE_LATER; i++) {
		enum http_coding coding = search->files->codings[i];
		struct file *coded = NULL;
		if (!name_add(search, len, codings[coding].ending))
			break;
		r = name_open(search, &coded);
		if (r != FILE_OPEN)
			continue;
		if (coded->modified.tv_sec < file->modified.tv_sec) {
			file_unref(coded);
			continue;
		}
		etag_mark(coded, codings[coding].name);
		file->coded[coding] = coded;
		file->is_coded = true;
	}
	(void)name_add(search, len, SPAN_NONE);
	return r == FILE_LATER ? FILE_LATER : FILE_OPEN;
}

/* Returns a reference to the file with the current name. */
static int file_find(struct search *search, struct file **ret_file)
{
	const struct files *files = search->files;
	struct file *file = search->shelf ? file_shelf_find(search->shelf, key_of(search)) : NULL;

	if (file) {
		*ret_file = file_ref(file);
		return FILE_OPEN;
	}
	int r = name_open(search, &file);
	if (r != FILE_OPEN)
		return err_pass(r);
	r = coded_find(search, file);
	if (r != FILE_OPEN) {
		file_unref(file);
		return r;
	}
	file->type =
		file_type_find(files->types, path_extension(span_of(name_of(search), search->len)));
	if (search->shelf)
		file_shelf_put(search->shelf, file);
	*ret_file = file;
	return FILE_OPEN;
}

static int root_find(struct search *search)
{
	const struct files *files = search->files;
	struct file *root = search->shelf ? file_shelf_find(search->shelf, key_of(search)) : NULL;

	if (root) {
		search->root = file_ref(root);
		return FILE_OPEN;
	}
	int r = file_open_folder(files->conf->root, !search->shelf, key_of(search), &search->root);
	if (r == FILE_OPEN && search->shelf)
		file_shelf_put(search->shelf, search->root);
	if (r == FILE_NONE || r == FILE_REFUSED)
		LOG_WARN("files.root", kv_str("root", files->conf->root),
			 kv_str("trouble", r == FILE_NONE ? "the directory does not exist"
							  : "the directory is not accessible"));
	return err_pass(r);
}

/* ---- one entry of `try` ---- */

static int outcome_of(struct search *search, int r)
{
	if (r < 0)
		return err_pass(r);
	switch ((enum file_outcome)r) {
	case FILE_OPEN:
		return FILES_FOUND;
	case FILE_LATER:
		return FILES_LATER;
	case FILE_REFUSED:
		search->refused = true;
		return FILES_NONE;
	case FILE_NONE:
	case FILE_FOLDER:
		return FILES_NONE;
	}
	UNREACHABLE();
}

/* A directory without an index is refused, not reported as missing. */
static int folder_see(struct search *search)
{
	struct file *file = NULL;
	int r = name_open(search, &file);

	if (r == FILE_FOLDER)
		search->refused = true;
	if (r == FILE_OPEN)
		file_unref(file);
	return r == FILE_FOLDER || r == FILE_OPEN ? FILES_NONE : outcome_of(search, r);
}

static int index_find(struct search *search, struct file **ret_file)
{
	static const char *const usual[] = { "index.html" };
	const struct files_conf *conf = search->files->conf;
	const char *const *names = conf->index_set ? conf->index : usual;
	size_t n = conf->index_set ? conf->n_index : ARRAY_LEN(usual), len = search->len;
	int r = FILES_NONE;

	for (size_t i = 0; i < n && r == FILES_NONE; i++) {
		if (!name_add(search, len, SPAN_LIT("/")) ||
		    !name_add(search, search->len, span_str(names[i])))
			continue;
		r = outcome_of(search, file_find(search, ret_file));
	}
	if (r != FILES_NONE)
		return err_pass(r);
	(void)name_add(search, len, SPAN_NONE);
	return err_pass(folder_see(search));
}

/* Builds the file name, without a trailing slash. Returns false if the entry does not apply. */
static bool try_compose(struct search *search, const struct try *try)
{
	static const struct span slash = { (const uint8_t *)"/", 1 };
	struct span path = try->has_path ? search->path : SPAN_NONE;

	if (try->has_path && !span_starts(try->after, slash) &&
	    (path.len == 0 || span_ends(path, slash)))
		return false; /* the path names a directory, but this entry a file */
	if (!name_add(search, 0, try->before) || !name_add(search, search->len, path) ||
	    !name_add(search, search->len, try->after))
		return false;
	size_t len = search->len;
	while (len && name_of(search)[len - 1] == '/')
		len--;
	return name_add(search, len, SPAN_NONE);
}

static int try_find(struct search *search, const struct try *try, struct file **ret_file)
{
	if (!try_compose(search, try))
		return FILES_NONE;
	if (!try->folder)
		return err_pass(outcome_of(search, file_find(search, ret_file)));
	int r = index_find(search, ret_file);
	if (r != FILES_FOUND || !try->has_path || span_ends(search->path, SPAN_LIT("/")))
		return err_pass(r);
	file_unref(*ret_file);
	return FILES_SLASH;
}

/* ---- the search ---- */

/* Strips whole path segments only, and keeps the leading slash. */
static bool prefix_strip(const struct files *files, struct span *path)
{
	struct span prefix = files->prefix;

	if (!files->conf->strip_prefix)
		return true;
	if (!span_starts(*path, prefix))
		return false;
	if (span_ends(prefix, SPAN_LIT("/")))
		prefix.len--;
	*path = span_from(*path, prefix.len);
	return path->len == 0 || path->at[0] == '/';
}

int files_find(const struct files *files, struct span path, struct file_shelf *shelf,
	       struct files_found *ret_found)
{
	struct search search;

	ret_found->status = files->status;
	if (!prefix_strip(files, &path) || (!files->conf->hidden && path_is_hidden(path)))
		return FILES_NONE;
	search.files = files;
	search.shelf = shelf;
	search.path = path;
	search.refused = false;
	memcpy(search.key, &files->id, sizeof(files->id));
	(void)name_add(&search, 0, SPAN_NONE);
	int r = outcome_of(&search, root_find(&search));
	if (r != FILES_FOUND)
		return err_pass(r);
	r = FILES_NONE;
	for (size_t i = 0; i < files->n_tries && r == FILES_NONE; i++)
		r = try_find(&search, &files->tries[i], &ret_found->file);
	file_unref(search.root);
	return r == FILES_NONE && search.refused && files->status == 404 ? FILES_REFUSED
									 : err_pass(r);
}

struct file *files_coded(const struct files *files, const struct file *file,
			 const struct http_head *request, struct span *ret_name)
{
	enum http_coding there[HTTP_N_CODINGS];
	size_t n = 0;

	if (!file->is_coded)
		return NULL;
	for (size_t i = 0; i < files->n_codings; i++) {
		if (file->coded[files->codings[i]])
			there[n++] = files->codings[i];
	}
	enum http_coding coding = accept_encoding_choose(request, there, n);
	if (coding == HTTP_CODING_IDENTITY)
		return NULL;
	*ret_name = codings[coding].name;
	return file->coded[coding];
}
