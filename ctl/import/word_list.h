/* SPDX-License-Identifier: Apache-2.0
 *
 * word_list: a set of keywords, written as one string. Lookups ignore case.
 */
#pragma once

#include <stdbool.h>

/* Whether `word` is in a list of words that single spaces separate. */
bool word_list_has(const char *list, const char *word);
