/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: an HAProxy configuration. Whatever the importer prints is YAML.
 */
#include <yaml.h>

#include "ctl/import/config_tree.h"
#include "ctl/import/import_report.h"
#include "ctl/import/simplify_output.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_haproxy_result(struct import *import)
{
	CLEANUP(buf_fini) struct buf text;
	yaml_document_t document;
	yaml_parser_t parser;

	buf_init(&text, IMPORT_MAX_OUTPUT_BYTES);
	import_simplify(import);
	import_report_print(import, FINDING_ERROR, "# ", &text);
	tree_print(import, &text, NULL);
	if (import->exhausted)
		return;
	MUST(yaml_parser_initialize(&parser));
	yaml_parser_set_input_string(&parser, buf_span(&text).at, text.len);
	MUST(yaml_parser_load(&parser, &document));
	yaml_document_delete(&document);
	yaml_parser_delete(&parser);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	/* A fiftieth of the steps reaches the limit sooner. */
	enum { STEPS = IMPORT_MAX_STEPS / 50 };
	CLEANUP(import_fini) struct import import;

	import_init(&import, NULL);
	import.n_steps = IMPORT_MAX_STEPS - STEPS;
	haproxy_importer.translate(&import, "haproxy.cfg", span_of(data, size));
	if (!import.unreadable && tree_get(import.config, "listeners"))
		check_haproxy_result(&import);
	return 0;
}
