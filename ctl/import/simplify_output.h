/* SPDX-License-Identifier: Apache-2.0
 *
 * simplify_output: shortens an imported configuration without changing its meaning.
 *
 * An importer writes every setting on each route, lists a service's routes in the order in which
 * they are tried, names the service's listeners, and gives a route exactly the request headers that
 * the source sends. It makes `request_headers` and `response_headers` with tree_add_header_rule().
 */
#pragma once

#include "ctl/import/import.h"

void import_simplify(struct import *import);
