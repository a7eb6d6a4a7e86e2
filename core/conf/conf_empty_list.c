/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_empty_list: a list without a value, or with an empty substitution, does not bind at all.
 */
#include "core/conf/conf_empty_list.h"

bool conf_refuse_empty(struct conf *conf, const void *list, size_t n, const char *effect)
{
	return n == 0 && conf_is_set(conf, list) &&
	       conf_refuse(conf, list, effect,
			   "this list is empty: add an entry, or remove the key to lift the "
			   "restriction");
}

void conf_refuse_empty_names(struct conf *conf, const char ***names, size_t *n)
{
	if (!conf_refuse_empty(conf, names, *n, "the list matches nothing"))
		return;
	*names = conf_alloc(conf, sizeof(**names));
	if (*names)
		(*names)[(*n)++] = "(empty list)";
	else
		conf_error(conf, names, "out of memory");
}
