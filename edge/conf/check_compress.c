/* SPDX-License-Identifier: Apache-2.0
 *
 * check_compress: a route's `compress`.
 */
#include "edge/conf/check_priv.h"

/* "*", or a type and a subtype with one star at most between them. */
static bool is_type(const char *text)
{
	const char *star = strchr(text, '*');

	if (strcmp(text, "*") == 0)
		return true;
	return strchr(text, '/') && !strpbrk(text, "; ,") && !(star && strchr(star + 1, '*'));
}

void compress_check(struct conf *conf, const struct compress_conf *compress)
{
	unsigned seen = 0;

	if (!compress->set)
		return;
	if (compress->n_codings == 0)
		conf_fault(conf, compress,
			   "expected a list of encodings, such as [zstd, br, gzip]");
	for (size_t i = 0; i < compress->n_codings; i++) {
		unsigned bit = 1u << compress->codings[i];
		if (seen & bit)
			conf_fault(conf, &compress->codings[i],
				   "this encoding is listed twice: remove one");
		seen |= bit;
	}
	for (size_t i = 0; i < compress->n_types; i++) {
		const char *const *type = &compress->types[i];
		if (*type && !is_type(*type))
			conf_fault(conf, type,
				   "\"%s\" is not a valid content type: expected text/html, text/* "
				   "or *",
				   *type);
	}
}
