/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a resolver's answer to whether a parent zone has a DS.
 */
#include "core/base/must.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct span ds = SPAN_LIT("\x30\x39\x0f\2ds");

	if (wire_has_answer(span_of(data, size), DNS_TYPE_DS, ds))
		MUST(memmem(data, size, ds.at, ds.len));
	return 0;
}
