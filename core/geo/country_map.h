/* SPDX-License-Identifier: Apache-2.0
 *
 * country_map: the country of an address, out of an MMDB that was folded once: a look-up is one
 * match in a tree. Only read then: any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/conf/common_conf.h"

struct country_map;

/* One reference. That `before` (NULL: there is none) is shared while the file and the place of the
 * country in it are the same; else it takes about a tenth of a second. Errors: -ENOENT, -EINVAL,
 * -ENOMEM; *ret_why then says it for people (static). */
int country_map_new(const struct geography_conf *conf, struct country_map *before,
		    struct country_map **ret_map, const char **ret_why);
void country_map_unref(struct country_map *map); /* NULL is fine */

/* Two capitals of ISO 3166-1 as one number, "IE" as 'I' << 8 | 'E'. */
typedef uint16_t country_code;
enum { COUNTRY_UNKNOWN = 0 };
static inline country_code country_code_of(const char *two)
{
	return (country_code)((uint8_t)two[0] << 8 | (uint8_t)two[1]);
}
/* Stands for the networks that the database places on a continent but in no country. It differs
 * from every country's code: "AS" is both Asia and American Samoa. */
enum { COUNTRY_CONTINENT_BIT = 0x8000 };
static inline country_code country_code_of_continent(const char *two)
{
	return country_code_of(two) | COUNTRY_CONTINENT_BIT;
}
/* For a code in a configuration. NULL if it is a country; otherwise a static phrase that follows
 * the quoted code in a message. */
const char *country_code_problem(const char *code);

/* False if no record has a country: the database has another layout, or another purpose. */
bool country_map_has_countries(const struct country_map *map);
country_code country_map_find(const struct country_map *map, const struct addr *addr);
/* `ip`: 4 or 16 bytes. `ret_depth`: the shortest prefix around it in which all have one country.
 * Unlike country_map_find(), it may return a country_code_of_continent(). */
country_code country_map_match(const struct country_map *map, struct span ip, uint8_t *ret_depth);
