/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the messages that replicate dynamic updates, each after its 16-bit length. Each is read as
 * a request, as a push and as the next part of a response.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/update/dynamic_transfer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(dynamic_records_drop) struct dynamic_records *records = NULL;
	CLEANUP(buf_fini) struct buf response = { 0 };
	const struct span apex = SPAN_LIT("\4test\0");
	struct cursor c = cursor_over(span_of(data, size));
	struct dynamic_transfer *transfer, *push;
	struct dynamic_version peer;

	buf_init(&response, SIZE_MAX);
	MUST(dynamic_records_new(apex, &records) == 0);
	dynamic_records_begin(records);
	MUST(dynamic_records_start_term(records, "gtm-1", 0, 1) == 0);
	dynamic_records_commit(records);
	MUST(dynamic_transfer_new(apex, &transfer) == 0);
	while (!c.failed && c.rest.len) {
		struct span message = cursor_bytes(&c, cursor_u16(&c));
		int r = dynamic_transfer_respond(records, message, &response, &peer);
		MUST(r == 0 || r == -EBADMSG);
		MUST(dynamic_transfer_new(apex, &push) == 0);
		if (dynamic_transfer_feed_push(push, message) == DYNAMIC_TRANSFER_DONE)
			MUST(dynamic_transfer_version(push)->sequence > 0);
		dynamic_transfer_free(push);
		if (dynamic_transfer_feed(transfer, message) == DYNAMIC_TRANSFER_DONE)
			(void)dynamic_version_compare(dynamic_records_version(records),
						      dynamic_transfer_version(transfer));
	}
	dynamic_transfer_free(transfer);
	return 0;
}
