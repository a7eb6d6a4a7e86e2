/* SPDX-License-Identifier: Apache-2.0
 *
 * What registries answer: the first byte chooses whose, each line is an answer with its status in
 * front.
 */
#include <stdlib.h>

#include "core/base/must.h"
#include "edge/discover/etcd.h"
#include "edge/discover/kubernetes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct discover_conf conf = {
		.etcd = { .prefix = "/s/", .user = "u", .password = "p" },
		.kubernetes = { .service = "app", .name_space = "shop", .token_file = "/dev/null" },
	};
	struct span rest = span_of(data, size), line;
	struct kubernetes_state kubernetes = { .watches = false };
	struct etcd_state etcd = { .revision = 0 };
	struct registry_entries book = { .n_servers = 0 };
	struct origin_conf *servers = NULL;
	char reterr[REGISTRY_TEXT];

	if (!size)
		return 0;
	bool is_etcd = data[0] == 'e';
	rest = span_from(rest, 1);
	etcd_init(&etcd, &conf, &book);
	kubernetes_init(&kubernetes, &conf, &book);
	while (span_cut(&rest, '\n', &line)) {
		long status = line.len && line.at[0] == '!' ? 410 : 200;
		struct registry_request ask = { .streams = false };
		buf_init(&ask.path, 4096);
		buf_init(&ask.body, 8192);
		buf_init(&ask.header, 8192);
		line = span_from(line, status == 410);
		enum registry_outcome outcome;
		if (is_etcd) {
			etcd_build_request(&etcd, &ask);
			outcome = etcd_parse(&etcd, status, line, reterr);
		} else {
			kubernetes_build_request(&kubernetes, &ask);
			outcome = kubernetes_parse(&kubernetes, status, line, reterr);
			MUST(kubernetes_fill(&kubernetes, reterr) == 0);
		}
		if (outcome == REGISTRY_RELIST || outcome == REGISTRY_ERROR) {
			etcd_relist(&etcd);
			kubernetes_relist(&kubernetes);
		}
		MUST(span_find(buf_span(&ask.path), ' ') == ask.path.len);
		MUST(span_find(buf_span(&ask.header), '\n') == ask.header.len);
		buf_fini(&ask.path);
		buf_fini(&ask.body);
		buf_fini(&ask.header);
	}
	MUST(registry_entries_read(&book, &servers) == 0);
	free(servers);
	kubernetes_fini(&kubernetes);
	registry_entries_clear(&book);
	return 0;
}
