/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/alias_record_checks.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/conf/endpoint_answers.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/zone/alias_owner_list.h"

enum { MAX_ALIAS_REPORTS = 20 }; /* per zone */

struct alias_check {
	const struct gtm_config *config;
	const struct zone_set *zones;
	bool is_of_files; /* only errors are reported; otherwise everything is, as a warning */
	const struct gtm_zone_conf *conf;
	const struct zone *zone;
	size_t n_reports;
};

static void report_alias(struct alias_check *check, struct span name, bool is_error,
			 const char *problem)
{
	char text[4 * ZONE_MAX_NAME];

	if (check->is_of_files && !is_error)
		return;
	if (check->n_reports++ >= MAX_ALIAS_REPORTS)
		return;
	const char *owner = zone_name_to_text(name, text, sizeof(text));

	if (check->is_of_files)
		conf_refuse(check->config->conf, &check->conf->file, "its address queries may fail",
			    "the ALIAS at %s %s", owner, problem);
	else
		conf_warn(check->config->conf, &check->conf->file, "the ALIAS at %s %s", owner,
			  problem);
}

/* An ALIAS beside a CNAME is refused when the zone is built, like any other record. */
static const char *alias_conflict(const struct zone_node *node, const struct rrset_wire *record)
{
	if (node->steer != ZONE_NO_STEER)
		return "is at a steered name: remove the ALIAS, or the name from `steer`";
	if (zone_node_rrset(node, DNS_TYPE_A) || zone_node_rrset(node, DNS_TYPE_AAAA))
		return "has A or AAAA records beside it: remove the ALIAS or the addresses";
	if (record->n_records > 1)
		return "has more than one target: keep one ALIAS record, or steer the name";
	return NULL;
}

static void check_alias_target(struct alias_check *check, struct span name,
			       const struct rrset_wire *record)
{
	const struct loop_search search = { .zones = check->zones };
	char text[4 * ZONE_MAX_NAME];
	uint8_t wire[ZONE_MAX_NAME];
	CLEANUP(buf_fini) struct buf problem;
	struct target_chain chain;

	buf_init(&problem, SIZE_MAX);
	struct span target = target_of_rrset(check->zone, record, wire);
	if (target.len == 0) {
		report_alias(check, name, true,
			     "has data that is not a domain name: write it as ALIAS TARGET, or use "
			     "another private type than 65401");
		return;
	}
	target_chain_follow(search.zones, target, &chain);
	if (chain.end == CHAIN_LOOP) {
		buf_printf(&problem, "leads into a loop, or through more than %d records: ",
			   TARGET_MAX_CHAIN);
		target_chain_find_loop(&search, name, &problem);
		buf_add_str(&problem, "; change one of them");
	} else if (chain.end == CHAIN_NXDOMAIN) {
		buf_printf(
			&problem,
			"leads to %s, which does not exist, so queries get SERVFAIL: add that "
			"name, or end an absolute target with a dot",
			zone_name_to_text(span_of(chain.name, chain.name_len), text, sizeof(text)));
	}
	if (problem.len)
		report_alias(check, name, chain.end == CHAIN_LOOP,
			     buf_text(&problem) ?: "is invalid");
}

static void check_alias_record(struct alias_check *check, struct span name)
{
	const struct rrset_wire *record = target_alias_at(check->zone, name);

	if (!record || zone_set_find(check->zones, name) != check->zone) {
		report_alias(check, name, false,
			     "is never used, because of a delegation, a DNAME or a child zone: "
			     "remove it, or move it to the child zone");
		return;
	}
	const char *conflict = alias_conflict(zone_exact(check->zone, name), record);
	if (conflict)
		report_alias(check, name, true, conflict);
	else
		check_alias_target(check, name, record);
}

static void check_zone_aliases(struct alias_check *check)
{
	const struct zone_aliases list = zone_alias_names(check->zone);

	if (list.n && !check->conf->dnssec.set && zone_is_signed(check->zone))
		report_alias(
			check, list.names[0], true,
			"is in a pre-signed zone, so its addresses cannot be signed: let the GTM "
			"sign the zone with `dnssec`, or use A and AAAA records");
	for (size_t i = 0; i < list.n; i++)
		check_alias_record(check, list.names[i]);
}

static void check_all_targets(const struct gtm_config *config, const struct zone_set *zones,
			      bool is_of_files)
{
	for (size_t i = 0; i < config->gtm->dns.n_zones; i++)
		check_zone_aliases(&(struct alias_check){ .config = config,
							  .zones = zones,
							  .is_of_files = is_of_files,
							  .conf = &config->gtm->dns.zones[i],
							  .zone = zone_set_at(zones, i) });
	endpoint_answers_check_zones(config->conf, config->gtm, zones, is_of_files);
	probe_conf_check_zones(config->conf, config->gtm, zones, is_of_files);
}

/* Adds a zone without its dynamic records. A secondary zone is absent. */
static int add_file_version(struct zone_set *files, const struct gtm_config *config, size_t i)
{
	struct zone *absent;

	if (config->dynamic[i])
		return err_pass(zone_set_borrow(files, config->dynamic[i]->file));
	if (!config->gtm->dns.zones[i].n_primaries)
		return err_pass(zone_set_share(files, config->zones, i));
	int r = zone_new_absent(zone_name(zone_set_at(config->zones, i)), &absent);
	return err_pass(r < 0 ? r : zone_set_add(files, absent));
}

static int check_file_targets(const struct gtm_config *config)
{
	struct zone_set *files;
	int r = zone_set_new(&files);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; r == 0 && i < config->gtm->dns.n_zones; i++)
		r = add_file_version(files, config, i);
	if (r == 0)
		check_all_targets(config, files, true);
	snapshot_unref(zone_set_snapshot(files));
	return err_pass(r);
}

int alias_checks_run(const struct gtm_config *config)
{
	const struct gtm_dns_conf *dns = &config->gtm->dns;
	size_t n_errors = conf_n_errors(config->conf);
	char text[ADDR_TEXT_MAX];
	int r = check_file_targets(config);

	if (conf_n_errors(config->conf) == n_errors) /* or they would be repeated as warnings */
		check_all_targets(config, config->zones, false);
	for (size_t i = 0; i < dns->n_resolvers; i++) {
		if (!addr_ip(&dns->resolvers[i]).len || addr_is_any(&dns->resolvers[i]))
			conf_error(config->conf, &dns->resolvers[i],
				   "%s cannot be queried: give a recursive resolver's IP address",
				   addr_text(&dns->resolvers[i], text));
	}
	return err_pass(r);
}
