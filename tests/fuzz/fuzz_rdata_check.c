/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_rdata_check: the input is a type and its RDATA. The zone builder accepts all valid data, and
 * so does the generic form of a zone file.
 */
#include "gtm/zone/rdata_check.h"

#include "core/base/error.h"
#include "core/base/must.h"
#include "core/base/obj.h"
#include "gtm/zone/rdata_pattern.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/rrset_wire.h"
#include "gtm/zone/wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span input = span_of(data, size), rdata = span_from(input, 2);
	CLEANUP(buf_fini) struct buf built;

	buf_init(&built, SIZE_MAX);
	MUST(!rdata_pattern_is_substitution(input) || size >= strlen("!a!!"));
	MUST(!rdata_pattern_is_dohpath(input) || memmem(data, size, "dns", 3));
	if (size < 2 || size > UINT16_MAX || rdata_check(wire_get_u16(data), rdata))
		return 0;
	const struct rrset_source source = { .type = wire_get_u16(data),
					     .zone = SPAN_LIT("\1a\0"),
					     .rdata = &rdata,
					     .n_records = 1 };
	MUST(zone_type_accepts(source.type, rdata));
	MUST(rrset_build(&source, &built) != -EINVAL);
	return 0;
}
