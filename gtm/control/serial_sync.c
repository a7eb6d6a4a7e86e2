/* SPDX-License-Identifier: Apache-2.0
 *
 * serial_sync: a zone with `update` exchanges its base by replication instead, which needs no
 * cluster.
 */
#include "gtm/control/serial_sync.h"

#include "core/base/error.h"
#include "daemon/problems/problem.h"
#include "gtm/dnssec/soa_serial.h"

void serial_sync_updated(const struct serial_sync *sync, size_t i)
{
	struct dynamic_zone *dynamic = (*sync->config)->dynamic[i];

	MUST(dynamic);
	if (!dynamic->is_rebased)
		return;
	dynamic->is_rebased = false;
	dynamic->served_sequence = dynamic_records_version(dynamic->store->records)->sequence;
	(*sync->config)->serials[i].base = dynamic->base.serial;
	serial_base_save(*sync->config);
}

/* Queues the zone's next version, whose serial starts from `base`. */
static int update_with_base(const struct serial_sync *sync, size_t i, uint32_t base,
			    struct zone_update update, char reason[ZONE_UPDATE_REASON_MAX])
{
	const struct zone *zone = zone_set_at((*sync->config)->zones, i);
	const struct dynamic_zone *dynamic = (*sync->config)->dynamic[i];
	struct gtm_signing *signing = gtm_signing_of(zone);
	struct zone_signer signer = signing ? signing->signer : (struct zone_signer){ 0 };
	struct zone *raised;

	signer.now_s = loop_wall_s(sync->daemon->start.loop);
	signer.first_serial = base + (uint32_t)(dynamic ? dynamic->served_sequence : 0);
	update.signer = signing ? &signer : NULL;
	update.serial =
		signer.bumps_serial ? zone_signer_next_serial(&signer, zone) : signer.first_serial;
	int r = zone_update(zone, &update, reason, &raised);
	if (r < 0)
		return err_pass(r);
	if (signer.bumps_serial)
		signing->signer.first_serial = signer.first_serial;
	zone_changes_add(sync->changes, *sync->config, i, raised);
	return 0;
}

/* The clock keeps GTMs without a cluster, or after the loss of a disk, close to each other. */
int serial_sync_update(const struct serial_sync *sync, size_t i, const struct zone_update *update,
		       char ret_reason[ZONE_UPDATE_REASON_MAX])
{
	const struct zone *zone = zone_set_at((*sync->config)->zones, i);
	struct serial_base *own = &(*sync->config)->serials[i];
	struct dynamic_zone *dynamic = (*sync->config)->dynamic[i];
	uint32_t base = (dynamic ? dynamic->base.serial : own->base) + 1;
	uint32_t timed = own->file_serial + soa_serial_clock(loop_wall_s(sync->daemon->start.loop));

	if (own->is_sealed) { /* the serial is its primary's, so nothing else sends a NOTIFY */
		notifier_zone_changed(sync->notifier, zone_name(zone));
		return err_pass(update_with_base(sync, i, zone_serial(zone), *update, ret_reason));
	}
	if (own->has_clock)
		return err_pass(update_with_base(sync, i, own->base, *update, ret_reason));
	base = zone_serial_is_newer(timed, base) ? timed : base;
	int r = update_with_base(sync, i, base, *update, ret_reason);
	if (r < 0)
		return err_pass(r);
	own->base = base;
	if (dynamic)
		dynamic_zone_set_base(dynamic, (struct dynamic_base){ own->source, base });
	return 0;
}

/* Returns whether the base has risen. That drops the IXFR history, because the other GTM may have
 * used its serials for other records. After an error, the next step tries again. */
static bool follow_serial_base(const struct serial_sync *sync, size_t i, struct span gossiped)
{
	struct serial_base *own = &(*sync->config)->serials[i];
	uint32_t base = serial_base_newest(own, gossiped);
	char reason[ZONE_UPDATE_REASON_MAX];

	if (base == own->base ||
	    update_with_base(sync, i, base, (struct zone_update){ .is_initial = true }, reason) < 0)
		return false;
	own->base = base;
	own->may_rise = true;
	own->has_fallen &= !zone_serial_is_newer(base, own->highest);
	return true;
}

void serial_sync_step(const struct serial_sync *sync)
{
	const struct view *view = sync->daemon->view;
	CLEANUP(buf_fini) struct buf gossiped;
	CLEANUP(buf_fini) struct buf record;
	bool has_risen = false;

	buf_init(&gossiped, SIZE_MAX);
	buf_init(&record, SIZE_MAX);
	MUST(sync->daemon->phase == DAEMON_SERVING);
	for (size_t i = 0; view && i < view->n_members; i++) {
		struct span rows = view->members[i].records[RECORD_SERIALS];
		if (rows.len % SERIAL_BASE_ROW_BYTES == 0)
			buf_add(&gossiped, rows);
	}
	serial_base_sort(&gossiped);
	for (size_t i = 0; i < zone_set_n_zones((*sync->config)->zones); i++) {
		const struct serial_base *own = &(*sync->config)->serials[i];

		if (own->is_sealed || own->is_dynamic)
			continue;
		has_risen |= follow_serial_base(sync, i, buf_span(&gossiped));
		if (own->base == own->file_serial ||
		    record.len + SERIAL_BASE_ROW_BYTES > GOSSIP_RECORD_MAX_BYTES)
			continue;
		dynamic_put_u64(&record, own->source);
		dynamic_put_u32(&record, own->base);
	}
	if (has_risen) /* this also saves the bases */
		zone_changes_flush(sync->changes);
	if (sync->daemon->cluster && !record.failed) /* the next step repeats it */
		(void)cluster_report_record(sync->daemon->cluster, RECORD_SERIALS,
					    buf_span(&record));
}

void serial_sync_report(const struct gtm_config *config, struct problem_list *list)
{
	for (size_t i = 0; i < zone_set_n_zones(config->zones); i++) {
		if (config->serials[i].has_fallen)
			problem_add(list, PROBLEM_WARNING, "zone",
				    "The SOA serial of zone %s has fallen, so its secondaries keep "
				    "the old data: raise the serial above %u",
				    config->gtm->dns.zones[i].name, config->serials[i].highest);
	}
}
