/* SPDX-License-Identifier: Apache-2.0
 *
 * error_report_codec: encodes and decodes the error report of a load fact.
 */
#include "cluster/codec/error_report_codec.h"

static void write_row(const struct error_counts *counts, Meridian__ErrorCounts *row)
{
	meridian__error_counts__init(row);
	row->service = counts->service;
	row->load_rps = counts->load_rps;
	row->requests = counts->all.requests;
	row->failures = counts->all.failures;
	row->network = counts->worst_network.key;
	row->network_requests = counts->worst_network.tally.requests;
	row->network_failures = counts->worst_network.tally.failures;
	row->path = counts->worst_path.key;
	row->path_requests = counts->worst_path.tally.requests;
	row->path_failures = counts->worst_path.tally.failures;
	row->other_requests = counts->other_paths.requests;
	row->other_failures = counts->other_paths.failures;
	row->networks = counts->networks;
	row->failed_networks = counts->failed_networks;
}

Meridian__ErrorReport *errors_wire_write(const struct error_report *report,
					 struct errors_wire *storage)
{
	if (!report->is_present)
		return NULL;
	meridian__error_report__init(&storage->message);
	storage->message.has_truncated = storage->message.truncated = report->is_truncated;
	storage->message.n_services = report->n_rows;
	storage->message.services = storage->pointers;
	for (size_t i = 0; i < report->n_rows; i++) {
		write_row(&report->rows[i], &storage->rows[i]);
		storage->pointers[i] = &storage->rows[i];
	}
	return &storage->message;
}

bool errors_wire_read(const Meridian__ErrorReport *message, struct error_report *report)
{
	if (!message)
		return true;
	report->is_present = true;
	report->is_truncated = message->truncated;
	for (size_t i = 0; i < message->n_services; i++) {
		const Meridian__ErrorCounts *row = message->services[i];
		const struct error_counts counts = {
			.service = row->service,
			.load_rps = row->load_rps,
			.all = { row->requests, row->failures },
			.worst_network = { row->network,
					   { row->network_requests, row->network_failures } },
			.worst_path = { row->path, { row->path_requests, row->path_failures } },
			.other_paths = { row->other_requests, row->other_failures },
			.networks = row->networks,
			.failed_networks = row->failed_networks,
		};

		if (!error_counts_valid(&counts))
			return false;
		error_report_add_row(report, &counts);
	}
	return true;
}
