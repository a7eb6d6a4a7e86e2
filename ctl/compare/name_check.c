/* SPDX-License-Identifier: Apache-2.0
 *
 * name_check: chooses the types, clients and number of samples for one name. Other servers select
 * weighted answers at random, and the GTM by the client's subnet. Each sample of such a name
 * therefore comes from the next subnet of the client's network.
 */
#include "ctl/compare/comparison.h"

enum { STEERED_SAMPLES = 6, VARYING_SAMPLES = 128, SUBNET_BITS_V4 = 24, SUBNET_BITS_V6 = 56 };

static const uint16_t common_types[] = {
	LDNS_RR_TYPE_A,   LDNS_RR_TYPE_AAAA, LDNS_RR_TYPE_CNAME, LDNS_RR_TYPE_MX,
	LDNS_RR_TYPE_TXT, LDNS_RR_TYPE_SRV,  LDNS_RR_TYPE_CAA,   LDNS_RR_TYPE_HTTPS,
};

struct name_check {
	struct comparison *run;
	const char *name;
	const ldns_rdf *wire;
	const json_t *entry, *match; /* see name_list_match() */
	json_t *clients, *findings, *targets;
	json_t *sampled;     /* its keys are the records that were seen in VARYING_SAMPLES */
	bool has_other_data; /* a response was neither NXDOMAIN, a CNAME nor a referral */
	bool has_error;
	bool is_hashed, is_external,
		is_confirmed; /* for the current type; see struct tally_model */
	uint8_t done_types[(UINT16_MAX + 1) / 8];
};

/* Returns how many subnets the network has, at most 2^16. Subnet 0 is a third of the way in,
 * because the start of a network often has a more specific rule. */
static unsigned name_check_subnet(struct prefix network, unsigned i, struct prefix *ret_subnet)
{
	uint8_t bits = network.len == 4 ? SUBNET_BITS_V4 : SUBNET_BITS_V6;
	int n_free_bits = MAX(bits - network.bits, 0);
	unsigned n = 1u << MIN(n_free_bits, 16);

	i += n / 3;
	network.ip[bits / 8 - 1] |= (uint8_t)(i % n);
	network.ip[bits / 8 - 2] |= (uint8_t)(i % n >> 8);
	network.bits = MAX(network.bits, bits);
	*ret_subnet = network;
	return n;
}

static bool name_check_is_steered(const struct name_check *check, uint16_t type)
{
	return flag_at(check->match, "steered") &&
	       (type == LDNS_RR_TYPE_A || type == LDNS_RR_TYPE_AAAA);
}

static bool name_check_is_negative(const struct tally *tally)
{
	return tally_has_only(tally, "NODATA") || tally_has_only(tally, "NXDOMAIN");
}

/* The shares of a set of records are measured for only one client, to save queries. */
static unsigned name_check_min_samples(const struct name_check *check, const struct finding *found)
{
	const char *text;
	json_t *count;

	for (size_t side = 0; side < N_SIDES && check->is_hashed; side++) {
		json_object_foreach (found->tallies[side].counts, text, count) {
			if (tally_varies(&found->tallies[side]) &&
			    !json_object_get(check->sampled, text))
				return VARYING_SAMPLES;
		}
	}
	bool is_routed =
		name_check_is_steered(check, found->type) || flag_at(check->entry, "routed");
	return is_routed && !name_check_is_negative(&found->tallies[SIDE_OLD]) ? STEERED_SAMPLES
									       : 1;
}

static enum tally_verdict name_check_sample(struct name_check *check, struct finding *found)
{
	struct tally_model model = { .is_hashed = check->is_hashed,
				     .is_external = check->is_external,
				     .is_confirmed = check->is_confirmed,
				     .addresses = json_object_get(check->match, "addresses") };
	struct prefix network = { .len = 4 }, subnet;
	const struct dns_client_query query = { check->wire, found->type, &subnet, false };
	enum tally_verdict verdict = TALLY_UNDECIDED;
	unsigned n = 0;

	(void)prefix_parse(span_str(found->client), &network);
	while (verdict == TALLY_UNDECIDED || n < name_check_min_samples(check, found)) {
		model.n_subnets = name_check_subnet(network, model.is_hashed ? n : 0, &subnet);
		for (enum tally_side side = 0; side < N_SIDES; side++) {
			found->errors[side] =
				server_pair_ask(check->run, side, &query, &found->tallies[side]);
			check->has_error = found->errors[side] != NULL;
			if (check->has_error)
				return TALLY_UNDECIDED;
		}
		n++;
		verdict = tally_judge(found->tallies, &model);
	}
	for (size_t side = 0; side < N_SIDES && n >= VARYING_SAMPLES; side++)
		json_object_update(check->sampled, found->tallies[side].counts);
	return verdict;
}

static json_t *name_check_exported(const struct comparison *run, const char *name, uint16_t type)
{
	const json_t *entry = json_object_get(run->names, name);

	if (!flag_at(entry, "listed"))
		entry = name_list_match(run, name);
	return json_object_get(entry, type == LDNS_RR_TYPE_A ? "A" : "AAAA")
		       ?: json_object_get(entry, "CNAME");
}

/* The importer drops or merges the ownership records that have a routing policy. */
static bool name_check_is_ownership(const struct name_check *check, const struct finding *found)
{
	const json_t *types = json_object_get(check->entry, "types");
	const char *text;
	json_t *count;

	if (!flag_at(check->entry, "routed"))
		return false;
	if (found->type != LDNS_RR_TYPE_TXT) /* the name is gone with its only records */
		return !flag_at(check->entry, "served") && json_array_size(types) == 1 &&
		       json_integer_value(json_array_get(types, 0)) == LDNS_RR_TYPE_TXT &&
		       name_check_is_negative(&found->tallies[SIDE_OLD]);
	json_object_foreach (found->tallies[SIDE_OLD].counts, text, count) {
		if (!span_starts(span_str(text), SPAN_LIT("TXT \"heritage=external-dns,")) &&
		    !json_object_get(found->tallies[SIDE_GTM].counts, text))
			return false;
	}
	return true;
}

/* The importer turns an alias to a CDN into a CNAME, which answers every type. */
static bool name_check_is_alias_cname(const struct name_check *check, const struct finding *found)
{
	const struct tally *old = &found->tallies[SIDE_OLD], *gtm = &found->tallies[SIDE_GTM];
	CLEANUP(json_drop)
	json_t *reached = json_copy(
		name_check_exported(check->run, check->name, LDNS_RR_TYPE_A)
			?: name_check_exported(check->run, check->name, LDNS_RR_TYPE_AAAA));
	const char *text;
	json_t *value;

	if (!tally_has_only(gtm, "CNAME ") ||
	    !(tally_has_only(old, "A ") || tally_has_only(old, "AAAA ") ||
	      tally_has_only(old, "HTTPS ") || tally_has_only(old, "NODATA")))
		return false;
	json_object_foreach (reached, text, value) /* also visits the keys that it appends */
		json_object_update_missing(reached,
					   name_check_exported(check->run, text, LDNS_RR_TYPE_A));
	json_object_foreach (gtm->targets, text, value) {
		if (!json_object_get(reached, text) &&
		    number_at(json_object_get(check->run->names, text), "extra") !=
			    DIFFERENCE_HELPER)
			return false;
	}
	return reached != NULL;
}

static enum difference_kind name_check_classify(const struct name_check *check,
						const struct finding *found,
						enum tally_verdict verdict)
{
	static const enum difference_kind kinds[] = { [TALLY_ROTATED] = DIFFERENCE_ALIAS,
						      [TALLY_STICKY] = DIFFERENCE_STICKY,
						      [TALLY_UNDECIDED] = DIFFERENCE_ERROR,
						      [TALLY_DISJOINT] = DIFFERENCE_TARGET,
						      [TALLY_SHARES] = DIFFERENCE_SHARES };
	const struct tally *old = &found->tallies[SIDE_OLD], *gtm = &found->tallies[SIDE_GTM];
	bool is_apex = strcmp(check->name, check->run->zone) == 0;
	uint16_t type = found->type;

	if (verdict == TALLY_SAME)
		return old->ttl_s == gtm->ttl_s ? DIFFERENCE_NONE : DIFFERENCE_TTL;
	if (verdict != TALLY_UNDECIDED && name_check_is_ownership(check, found))
		return DIFFERENCE_OWNERSHIP;
	if (verdict != TALLY_UNDECIDED && name_check_is_alias_cname(check, found))
		return DIFFERENCE_CNAME;
	if (verdict != TALLY_DIFFERENT &&
	    (verdict != TALLY_DISJOINT || !number_at(check->entry, "extra")))
		return kinds[verdict];
	if (is_apex && (type == LDNS_RR_TYPE_SOA || type == LDNS_RR_TYPE_NS))
		return DIFFERENCE_APEX;
	if (is_apex && (type == LDNS_RR_TYPE_DNSKEY || type == LDNS_RR_TYPE_CDS ||
			type == LDNS_RR_TYPE_CDNSKEY))
		return DIFFERENCE_DNSSEC;
	if (number_at(check->entry, "extra"))
		return (enum difference_kind)number_at(check->entry, "extra");
	/* Records that only the GTM has, here or below, are findings of their own. */
	if (tally_has_only(old, "NXDOMAIN") && tally_has_only(gtm, "NODATA"))
		return json_array_size(json_object_get(check->match, "types")) ||
				       flag_at(check->match, "steered") ||
				       flag_at(check->match, "alias")
			       ? DIFFERENCE_NONE
			       : DIFFERENCE_EMPTY;
	return DIFFERENCE_RECORDS;
}

/* Returns whether other clients may get other answers. */
static bool name_check_client(struct name_check *check, uint16_t type, const char *client)
{
	struct finding found = { .name = check->name, .client = client, .type = type };
	const struct tally *old = &found.tallies[SIDE_OLD];

	found.kind = name_check_classify(check, &found, name_check_sample(check, &found));
	if (found.kind && !findings_add(check->findings, &found))
		check->run->has_failed = true;
	if (type != LDNS_RR_TYPE_SOA)
		json_object_update(check->targets, old->targets);
	bool may_vary = old->is_scoped || !name_check_is_negative(old);
	for (struct tally *tally = found.tallies; tally < found.tallies + N_SIDES; tally++) {
		check->has_other_data |= !tally->is_referral &&
					 !tally_has_only(tally, "NXDOMAIN") &&
					 !tally_has_only(tally, "CNAME ");
		tally_fini(tally);
	}
	return may_vary || found.kind == DIFFERENCE_RECORDS;
}

/* Follows the export's aliases through the zone. An unknown address is no rotation if they lead to
 * an address or a host that the GTM lacks. The export confirms only a sole external host, because
 * it does not show which of several the old server has selected. */
static void name_check_external_hosts(struct name_check *check, uint16_t type)
{
	const json_t *addresses = json_object_get(check->match, "addresses");
	const json_t *hosts = json_object_get(check->match, "hosts");
	CLEANUP(json_drop)
	json_t *reached =
		hosts ? json_copy(name_check_exported(check->run, check->name, type)) : NULL;
	const char *text;
	json_t *value;

	check->is_external = hosts != NULL;
	check->is_confirmed = false;
	json_object_foreach (reached, text, value) { /* also visits the keys that it appends */
		json_t *next = name_check_exported(check->run, text, type);

		if (json_object_get(hosts, text))
			check->is_confirmed = json_object_size(hosts) == 1;
		else if (next)
			check->run->has_failed |= json_object_update_missing(reached, next) < 0;
		else if (!json_object_get(addresses, text))
			check->is_external = false;
	}
}

static void name_check_type(struct name_check *check, uint16_t type, bool is_known)
{
	const char *client;
	json_t *value;

	if (check->done_types[type / 8] & 1 << type % 8)
		return;
	check->done_types[type / 8] |= (uint8_t)(1 << type % 8);
	/* A steered CNAME answers every type, but never beside static records. */
	check->is_hashed = flag_at(check->match, "hashed") &&
			   (!is_known || name_check_is_steered(check, type) ||
			    type == LDNS_RR_TYPE_CNAME || type == LDNS_RR_TYPE_HTTPS);
	name_check_external_hosts(check, type);
	is_known |= name_check_is_steered(check, type);
	json_object_foreach (check->clients, client, value) {
		if (check->has_error)
			return;
		is_known |= name_check_client(check, type, client);
		if (!is_known || number_at(check->entry, "extra"))
			return;
	}
}

static void name_check_types(struct name_check *check)
{
	JSON_EACH (type, json_object_get(check->entry, "types"))
		name_check_type(check, (uint16_t)json_integer_value(type), true);
	JSON_EACH (type, json_object_get(check->match, "types"))
		name_check_type(check, (uint16_t)json_integer_value(type), true);
	if (flag_at(check->match, "steered") ||
	    !json_array_size(json_object_get(check->match, "types")))
		name_check_type(check, LDNS_RR_TYPE_A, false);
	if (!check->has_other_data || number_at(check->entry, "extra"))
		return;
	for (size_t i = 0; i < ARRAY_LEN(common_types); i++)
		name_check_type(check, common_types[i], false);
	if (strcmp(check->name, check->run->zone) == 0)
		name_check_type(check, LDNS_RR_TYPE_DNSKEY, false);
	if (span_ends(span_str(check->name), SPAN_LIT(".arpa.")))
		name_check_type(check, LDNS_RR_TYPE_PTR, false);
}

void name_check_run(struct comparison *run, const char *name, json_t *findings, json_t *targets)
{
	CLEANUP(dns_name_drop) ldns_rdf *wire = ldns_dname_new_frm_str(name);
	CLEANUP(json_drop) json_t *clients = json_copy(run->clients);
	CLEANUP(json_drop) json_t *sampled = json_object();
	struct name_check check = { run,
				    name,
				    wire,
				    .entry = json_object_get(run->names, name),
				    .match = name_list_match(run, name),
				    .clients = clients,
				    .findings = findings,
				    .targets = targets,
				    .sampled = sampled };

	json_object_update(clients, json_object_get(check.match, "clients"));
	if (!wire || !clients) {
		run->has_failed = true;
	} else if (!flag_at(check.match, "delegated")) {
		name_check_types(&check);
	} else if (check.match == check.entry) { /* the names below belong to the child zone */
		name_check_type(&check, LDNS_RR_TYPE_NS, true);
		name_check_type(&check, LDNS_RR_TYPE_DS, false);
	}
}
