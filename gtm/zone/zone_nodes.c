/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_nodes: builds a zone's nodes from sorted records, and then its hash table. In canonical
 * order, ancestors precede a name, so one pass detects the missing ones. They become empty
 * non-terminals, which answer NODATA instead of NXDOMAIN (RFC 8020).
 */
#include "gtm/zone/zone_build.h"

enum { SERIAL_AT = 0, MINIMUM_AT = 16 };

/* ---- RRsets and nodes ---- */

/* Counts the leading items of one type; for RRSIGs, those that cover one type. */
static size_t type_run_len(const struct zone_item *items, size_t n)
{
	size_t len = 1;

	while (len < n && items[len].type == items[0].type &&
	       (items[0].type != DNS_TYPE_RRSIG ||
		memcmp(items[len].rdata, items[0].rdata, 2) == 0))
		len++;
	return len;
}

/* Removes duplicates (RFC 2181 5), and gives all records the lowest TTL (RFC 2181 5.2). */
static int build_rrset(struct node_pass *pass, const struct zone_item *items, size_t n,
		       uint32_t max_ttl_s)
{
	struct rrset_source source = { .type = items[0].type,
				       .ttl_s = max_ttl_s,
				       .zone = zone_name(pass->zone),
				       .rdata = pass->rdata };

	for (size_t i = 0; i < n; i++) {
		source.ttl_s = MIN(source.ttl_s, items[i].ttl_s);
		if (i > 0 && span_eq(zone_item_rdata(&items[i]), zone_item_rdata(&items[i - 1])))
			continue;
		if (source.n_records == MAX_RECORDS) {
			zone_error(pass->errors, &items[i], "the record set is too large");
			return 0;
		}
		pass->rdata[source.n_records++] = zone_item_rdata(&items[i]);
	}
	int r = rrset_build(&source, &pass->out);
	if (r == -EMSGSIZE)
		zone_error(pass->errors, items, "the record set is too large for any answer");
	if (r == -EINVAL)
		zone_error(pass->errors, items, "the record's data is malformed");
	return r == -ENOMEM ? err_pass(r) : 0;
}

/* Returns the node's offset in `out`. */
static size_t begin_node(struct node_pass *pass, struct span key, uint8_t flags)
{
	uint8_t labels[ZONE_MAX_NAME];
	struct zone_node node = { .flags = flags, .steer = ZONE_NO_STEER };
	size_t at = pass->out.len;

	if (pass->has_occluder && zone_key_is_below(key, pass->occluder))
		node.flags |= ZONE_OCCLUDED;
	node.name_len = (uint8_t)zone_key_read(key, labels);
	buf_add(&pass->out, span_of(&node, sizeof(node)));
	buf_add(&pass->out, span_of(labels, node.name_len));
	while (!pass->out.failed && pass->out.len % ZONE_UNIT)
		buf_add_byte(&pass->out, 0);
	pass->zone->n_nodes++;
	return at;
}

/* Adds empty non-terminals. Any existing ancestor is the previous name or one of its ancestors. */
static void add_empty_non_terminals(struct node_pass *pass, struct span key)
{
	for (size_t len = 1; len < key.len; len++) {
		if (key.at[len - 1] == 0 && !span_starts(pass->last, span_first(key, len)))
			begin_node(pass, span_first(key, len), 0);
	}
}

static uint8_t node_flags(const struct zone_item *run, size_t n)
{
	uint8_t flags = 0;

	if (run->key_len && find_item_of_type(run, n, DNS_TYPE_NS))
		flags |= ZONE_CUT;
	if (find_item_of_type(run, n, DNS_TYPE_DNAME))
		flags |= ZONE_DNAME;
	if (find_item_of_type(run, n, DNS_TYPE_NSEC3))
		flags |= ZONE_NSEC3_OWNER;
	return flags;
}

static int build_node(struct node_pass *pass, const struct zone_item *run, size_t n)
{
	struct span key = zone_item_key(run);
	uint8_t flags = node_flags(run, n);
	uint16_t n_rrsets = 0;
	struct zone_steered steered = { .index = ZONE_NO_STEER };
	int r = 0;

	check_name_records(pass, run, n);
	add_empty_non_terminals(pass, key);
	size_t at = begin_node(pass, key, flags);
	for (size_t i = 0, len; r == 0 && i < n; i += len) {
		len = type_run_len(run + i, n - i);
		if (run[i].type == ZONE_STEERED) {
			memcpy(&steered, run[i].rdata, sizeof(steered));
			continue;
		}
		r = build_rrset(pass, run + i, len, UINT32_MAX);
		n_rrsets++;
	}
	if (r < 0 || pass->out.failed)
		return err_new(-ENOMEM);
	struct zone_node *node = (struct zone_node *)(void *)(pass->out.at + at);
	node->n_rrsets = n_rrsets;
	node->steer = steered.index;
	pass->last = key;
	if ((flags & (ZONE_CUT | ZONE_DNAME)) && !(node->flags & ZONE_OCCLUDED)) {
		pass->occluder = key;
		pass->has_occluder = true;
	}
	return 0;
}

/* RFC 2308 5: the negative TTL is the lesser of the SOA's TTL and its MINIMUM. */
static int build_negative_soa(struct node_pass *pass, const struct zone_item *run, size_t n)
{
	const struct zone_item *soa = find_item_of_type(run, n, DNS_TYPE_SOA);
	const uint8_t *tail = soa->rdata + soa->rdata_len - SOA_TAIL;
	uint32_t ttl_s = MIN(soa->ttl_s, wire_get_u32(tail + MINIMUM_AT));
	size_t at = pass->out.len;
	int r = 0;
	uint16_t n_rrsets = 0;

	begin_node(pass, SPAN_NONE, 0);
	pass->zone->n_nodes--; /* this node is not a name */
	for (size_t i = (size_t)(soa - run), len; r == 0 && i < n && n_rrsets < 2; i += len) {
		len = type_run_len(run + i, n - i);
		if (n_rrsets && run[i].type != DNS_TYPE_RRSIG)
			break;
		r = build_rrset(pass, run + i, len, ttl_s);
		n_rrsets++;
	}
	if (r < 0 || pass->out.failed)
		return err_new(-ENOMEM);
	((struct zone_node *)(void *)(pass->out.at + at))->n_rrsets = n_rrsets;
	pass->zone->negative_soa_at = at;
	pass->zone->serial = wire_get_u32(tail + SERIAL_AT);
	return 0;
}

size_t zone_items_of_name(const struct zone_item *items, size_t n)
{
	size_t len = 1;

	while (len < n && (items[len].key == items[0].key ||
			   span_eq(zone_item_key(&items[len]), zone_item_key(&items[0]))))
		len++;
	return len;
}

static int build_all_nodes(struct node_pass *pass, const struct zone_item *items, size_t n_items)
{
	size_t n_apex = n_items ? zone_items_of_name(items, n_items) : 0;
	int r = 0;

	buf_add(&pass->out, span_of("\0\0\0", ZONE_UNIT)); /* reserves offset 0 */
	check_apex(pass, items, n_apex);
	for (size_t i = 0, len; r == 0 && i < n_items; i += len) {
		len = zone_items_of_name(items + i, n_items - i);
		r = build_node(pass, items + i, len);
	}
	if (r == 0 && pass->errors->n == 0)
		r = build_negative_soa(pass, items, n_apex);
	return err_pass(r);
}

int zone_build_lone_node(struct node_pass *pass, struct span key, uint8_t flags,
			 const struct zone_item *run, size_t n)
{
	int r = 0;

	pass->last = key; /* its ancestors exist */
	pass->occluder = span_first(key, 0);
	pass->has_occluder = flags & ZONE_OCCLUDED;
	if (key.len == 0)
		check_apex(pass, run, n);
	if (n)
		r = build_node(pass, run, n);
	else
		begin_node(pass, key, 0);
	if (r < 0 || pass->out.failed)
		return err_new(-ENOMEM);
	if (pass->errors->n)
		return err_new(-EINVAL);
	((struct zone_node *)(void *)pass->out.at)->flags |= flags;
	pass->has_occluder = false;
	size_t block_end = pass->zone->negative_soa_at;
	if (key.len == 0)
		r = build_negative_soa(pass, run, n);
	pass->zone->negative_soa_at = block_end;
	return err_pass(r);
}

int zone_build_nodes(struct zone *zone, const struct zone_item *items, size_t n_items,
		     struct zone_errors *errors)
{
	struct node_pass *pass = malloc(sizeof(*pass));

	if (!pass)
		return err_new(-ENOMEM);
	memset(pass, 0, offsetof(struct node_pass, rdata));
	pass->zone = zone;
	pass->errors = errors;
	buf_init(&pass->out, (size_t)UINT32_MAX / 2 * ZONE_UNIT);
	int r = build_all_nodes(pass, items, n_items);
	if (r == 0) {
		zone->len = pass->out.len;
		zone->nodes = zone_alloc(zone->len);
		if (zone->nodes)
			memcpy(zone->nodes, pass->out.at, zone->len);
		else
			r = err_new(-ENOMEM);
	}
	buf_fini(&pass->out);
	free(pass);
	return err_pass(r);
}

/* ---- hash table, wildcard flags and links to additional addresses ---- */

enum { MIN_SLOTS = 4, SCRATCH_HEAD = WIRE_QUESTION_AT };

static size_t offset_in_zone(const struct zone *zone, const void *part)
{
	return (size_t)((const uint8_t *)part - zone->nodes);
}

static void insert_node(struct zone *zone, const struct zone_node *node)
{
	uint64_t hash = zone_hash(span_of(node->name, node->name_len));
	size_t at = hash & zone->mask;

	if (node->flags & ZONE_NSEC3_OWNER)
		return;
	while (zone->slots[at].at)
		at = (at + 1) & zone->mask;
	zone->slots[at] = (struct zone_slot){ .tag = (uint32_t)(hash >> 32),
					      .at = zone_node_offset(zone, node) };
}

static void mark_wildcard(struct zone *zone, const struct zone_node *node)
{
	struct span labels = span_of(node->name, node->name_len);

	if (!span_starts(labels, SPAN_LIT("\1*")))
		return;
	labels = wire_parent(labels);
	const struct zone_node *parent = zone_find(zone, labels, zone_hash(labels));
	if (!parent) /* an NSEC3 owner, which is not in the table */
		return;
	size_t parent_at = offset_in_zone(zone, parent);
	((struct zone_node *)(void *)(zone->nodes + parent_at))->flags |= ZONE_WILDCARD;
}

/* The RRset is placed after the apex, as in an answer, so that its names can be read. */
static void link_rrset(struct zone *zone, const struct rrset_wire *rrset, struct buf *scratch)
{
	struct rrset_name *names = (void *)(zone->nodes + offset_in_zone(zone, rrset_names(rrset)));
	size_t start = SCRATCH_HEAD + (size_t)zone->apex_len;
	uint8_t *packet = scratch->at;

	rrset_put(rrset, &(struct rrset_dest){ packet, start, SCRATCH_HEAD, SCRATCH_HEAD });
	for (size_t i = 0; i < rrset->n_names; i++) {
		const struct zone_node *node = zone_find_target(
			zone, span_of(packet, start + rrset->len), start + names[i].at);
		names[i].node = (node ? zone_node_offset(zone, node) : 0) & INT32_MAX;
	}
}

static void link_node(struct zone *zone, const struct zone_node *node, struct buf *scratch)
{
	const struct rrset_wire *rrset = zone_first_rrset(node);

	for (unsigned i = 0; i < node->n_rrsets; i++, rrset = rrset_next(rrset)) {
		if (rrset_wants_addresses(rrset->type))
			link_rrset(zone, rrset, scratch);
	}
}

static int link_all_nodes(struct zone *zone)
{
	struct buf scratch;

	buf_init(&scratch, SCRATCH_HEAD + ZONE_MAX_NAME + UINT16_MAX);
	if (!buf_reserve(&scratch, SCRATCH_HEAD + ZONE_MAX_NAME + UINT16_MAX))
		return err_new(-ENOMEM);
	memcpy(scratch.at + SCRATCH_HEAD, zone->apex, zone->apex_len);
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		mark_wildcard(zone, node);
		link_node(zone, node, &scratch);
	}
	buf_fini(&scratch);
	return 0;
}

int zone_build_table(struct zone *zone)
{
	size_t n_slots = MIN_SLOTS;

	while (n_slots < zone->n_nodes * 2)
		n_slots *= 2;
	zone->slots = zone_alloc(n_slots * sizeof(*zone->slots));
	if (!zone->slots)
		return err_new(-ENOMEM);
	memset(zone->slots, 0, n_slots * sizeof(*zone->slots));
	zone->mask = n_slots - 1;
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node))
		insert_node(zone, node);
	return err_pass(link_all_nodes(zone));
}
