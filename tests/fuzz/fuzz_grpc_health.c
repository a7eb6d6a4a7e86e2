/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_grpc_health: what an origin answers to a health check of gRPC.
 */
#include "core/base/must.h"
#include "edge/health/grpc_protobuf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum grpc_serving serving = GRPC_SERVING_UNKNOWN;

	if (grpc_health_read(span_of(data, size), &serving))
		MUST(size >= 5 && serving <= GRPC_SERVICE_UNKNOWN);
	return 0;
}
