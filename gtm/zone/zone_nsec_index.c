/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_nsec_index: finds the NSEC or NSEC3 record that matches or covers a name, by binary search.
 * The first bytes of the sort keys form an array, so a search reads a node only on a tie.
 */
#include "gtm/zone/zone_build.h"

/* Returns 0 for an unsigned zone. */
static uint16_t type_of_chain(struct zone *zone)
{
	const struct zone_node *apex = zone_first(zone);
	const struct rrset_wire *params = zone_node_rrset(apex, DNS_TYPE_NSEC3PARAM);

	if (zone_node_rrset(apex, DNS_TYPE_NSEC))
		return DNS_TYPE_NSEC;
	if (!params)
		return 0;
	return nsec3_params_read(rrset_record_data(params->bytes), &zone->chain.params)
		       ? DNS_TYPE_NSEC3
		       : 0;
}

static struct span node_sort_key(const struct zone_node *node, uint8_t key[ZONE_KEY_MAX])
{
	return span_of(key, zone_key_write(span_of(node->name, node->name_len), key));
}

int zone_build_chain(struct zone *zone)
{
	struct zone_chain *chain = &zone->chain;
	uint16_t type = type_of_chain(zone);
	uint8_t key[ZONE_KEY_MAX];

	if (type == 0)
		return 0;
	chain->first = calloc(zone->n_nodes, sizeof(*chain->first));
	chain->at = calloc(zone->n_nodes, sizeof(*chain->at));
	if (!chain->first || !chain->at)
		return err_new(-ENOMEM);
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		if ((node->flags & ZONE_OCCLUDED) || !zone_node_rrset(node, type))
			continue;
		chain->first[chain->n] = zone_key_first(node_sort_key(node, key));
		chain->at[chain->n++] = zone_node_offset(zone, node);
	}
	chain->type = chain->n ? type : 0;
	return 0;
}

static int compare_chain_entry(const struct zone *zone, size_t i, uint64_t first, struct span key)
{
	uint8_t entry_key[ZONE_KEY_MAX];

	if (zone->chain.first[i] != first)
		return zone->chain.first[i] < first ? -1 : 1;
	return zone_key_compare(node_sort_key(zone_node_at(zone, zone->chain.at[i]), entry_key),
				key);
}

static const struct zone_node *search_nsec_chain(const struct zone *zone, struct span labels,
						 bool *ret_exact)
{
	const struct zone_chain *chain = &zone->chain;
	uint8_t bytes[ZONE_KEY_MAX];
	struct span key = span_of(bytes, zone_key_write(labels, bytes));
	uint64_t first = zone_key_first(key);
	size_t from = 0, to = chain->n;

	*ret_exact = false;
	while (from < to) {
		size_t middle = (from + to) / 2;
		int order = compare_chain_entry(zone, middle, first, key);
		if (order == 0) {
			*ret_exact = true;
			return zone_node_at(zone, chain->at[middle]);
		}
		if (order < 0)
			from = middle + 1;
		else
			to = middle;
	}
	/* the chain wraps around */
	return zone_node_at(zone, chain->at[(from ? from : chain->n) - 1]);
}

const struct zone_node *zone_nsec_node(const struct zone *zone, struct span labels, bool *ret_exact)
{
	uint8_t name[ZONE_MAX_NAME], hash[NSEC3_HASH], label[NSEC3_LABEL];

	if (zone->chain.type == 0 || labels.len + zone->apex_len > ZONE_MAX_NAME)
		return NULL;
	if (zone->chain.type == DNS_TYPE_NSEC)
		return search_nsec_chain(zone, labels, ret_exact);
	if (labels.len)
		memcpy(name, labels.at, labels.len);
	memcpy(name + labels.len, zone->apex, zone->apex_len);
	if (nsec3_hash(&zone->chain.params, span_of(name, labels.len + zone->apex_len), hash) < 0)
		return NULL;
	nsec3_label(hash, label);
	return search_nsec_chain(zone, span_of(label, NSEC3_LABEL), ret_exact);
}

const struct zone_node *zone_signed_node(const struct zone *zone, struct span labels)
{
	const struct zone_node *node = zone_find(zone, labels, zone_hash(labels));
	bool exact = false;

	if (!node && zone->chain.type == DNS_TYPE_NSEC3)
		node = search_nsec_chain(zone, labels, &exact);
	else
		exact = node != NULL;
	return exact ? node : NULL;
}

uint16_t zone_denial_type(const struct zone *zone)
{
	return zone->chain.type;
}
