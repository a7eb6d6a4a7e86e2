/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: AS numbers and ISO 3166-2 codes. A result must decode to the input, so that no two codes
 * share a key.
 */
#include <stdio.h>

#include "core/base/must.h"
#include "core/geo/mmdb_parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_fuzzed_subdivision(struct span input, uint32_t key)
{
	static const char digits[] = "?0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
	uint16_t country = geo_subdivision_country(key);
	char text[6] = { (char)(country >> 8), (char)(country & 0xff), '-' };
	uint32_t rest = key & 0xffff;

	MUST(input.len <= sizeof(text));
	for (size_t i = input.len; i > 3; i--, rest /= 37)
		text[i - 1] = digits[rest % 37];
	MUST(rest == 0 && span_ieq(input, span_of(text, input.len)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span input = span_of(data, size);
	uint32_t asn = geo_asn_parse(input), subdivision = geo_subdivision_parse(input);
	char text[16];

	snprintf(text, sizeof(text), "%u", asn);
	MUST(!asn || span_ends(input, span_str(text)));
	if (subdivision)
		check_fuzzed_subdivision(input, subdivision);
	return 0;
}
