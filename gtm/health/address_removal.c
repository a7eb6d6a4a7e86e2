/* SPDX-License-Identifier: Apache-2.0
 *
 * address_removal: an update lists the targets, counts the votes on each, and groups it with its
 * peers. probe_judge() then gives the verdict, and failback.h times the return.
 */
#include "gtm/health/address_removal.h"

#include <math.h>

#include "cluster/model/error_report.h"
#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/health/failover_failback.h"

enum {
	/* These limit the memory for targets that are no longer listed. */
	MAX_IDLE_MS = 24 * 3600 * 1000,
	MAX_IDLE_ENTRIES = 65536,
	SCRATCH_BYTES = 256 * 1024 * 1024,
};
enum { SAVED_IS_OUT = 0x40, SAVED_OUTCOME = 0x0f };
_Static_assert(N_REACH_OUTCOMES == SAVED_OUTCOME + 1, "each saved value is an outcome");

/* The targets that have something in common, during one update. */
struct target_group {
	UT_hash_handle hh;
	uint64_t key;
	bool any_ok, any_unknown, any_has_worked;
	uint64_t regions;           /* with targets that have votes or a configured probe */
	uint64_t troubled_regions;  /* with troubled client probes that have removed nothing yet */
	uint64_t passing_regions;   /* with a passing static address or endpoint */
	struct address_votes votes; /* of the targets that use one probe */
	const struct probe_state *failed; /* of a host name: one of its removed addresses */
	/* Of a service. It has hope unless all its addresses are known to fail. */
	bool has_non_endpoint, has_own_probes, has_hope;
	bool has_open_port; /* of an edge: its vantage points are not known to be shut out */
	/* Of an IP address: */
	bool is_address, has_path_trouble;
	bool responds; /* a cleartext or TLS probe has no trouble */
	enum address_state state;
	struct site_votes site; /* of a service in a region */
};

/* The state of a target that lasts between updates. A failed host name has one too. */
struct probe_state {
	UT_hash_handle hh;
	uint64_t key;
	struct probed_target *candidate; /* NULL outside an update */
	bool is_warned, was_listed;      /* the latter in the last update */
	enum probe_verdict verdict;
	struct failback failback;
	struct probe_failure {
		enum reach_outcome outcome;
		uint16_t n_failing, n_voters;
		mono_t at;
	} failure; /* the last */
	mono_t listed_at, failing_since;
	double usual_rps; /* of its edge: a peak that decays */
};

struct probed_target {
	struct probed_target *next;
	struct probe_state *entry;
	struct reach_target target;
	const struct address_votes *votes;
	struct target_group *address, *family, *service;
	struct target_group *peers; /* the same probe: by port, or by layer and family */
	struct target_group *port;  /* the default probe there, at the addresses of its name */
	struct target_group *edge;
	struct target_group *paths; /* the cleartext and TLS probes of its family */
	bool is_ignored, is_served, may_be_link, may_be_firewall, may_fail;
};

struct host_address {
	struct host_address *next;
	struct target_group *host;
	const struct probe_state *entry;
	bool fails_host; /* if it is removed, even while others pass */
};

struct address_removal {
	struct probe_state *entries;
	struct address_summary summary;
	uint64_t fingerprint; /* of summary.unreachable */
	bool is_capped;       /* REACH_MAX_CHECK_TARGETS has been logged */
};

struct probes_update {
	struct address_removal *probes;
	const struct reach_request *request;
	const struct view *view;
	const struct failover_conf *conf;
	mono_t now;
	struct arena arena;
	struct probed_target *candidates;
	size_t n_candidates;
	struct host_address *hosts;
	struct target_group *groups, spare; /* `spare` stands in for a group if memory runs out */
	/* By region and family: the edge addresses with path trouble, less those without. */
	int path_trouble[REACH_MAX_REGIONS][2];
	/* Likewise: the voters on cleartext and TLS probes, as in struct probe_health. */
	struct path_voters {
		uint64_t all, troubled;
	} path_voters[REACH_MAX_REGIONS][2];
	unsigned n_gtms;      /* that can vote */
	struct buf failing;   /* of struct unreachable_address */
	struct buf sites;     /* of struct site_votes */
	uint64_t fingerprint; /* of both */
	bool is_waiting;      /* time or load may change a result */
	bool is_out_of_memory;
};

static struct probe_state *probe_state_find(const struct address_removal *probes, uint64_t key)
{
	struct probe_state *entry;

	TABLE_FIND(probes->entries, span_of(&key, sizeof(key)), entry);
	return entry;
}

static struct probe_state *probe_state_get(struct address_removal *probes, uint64_t key)
{
	struct probe_state *entry = probe_state_find(probes, key);

	if (entry || !(entry = calloc(1, sizeof(*entry))))
		return entry;
	entry->key = key;
	entry->failing_since = MONO_NEVER;
	if (!TABLE_ADD(probes->entries, span_of(&entry->key, sizeof(key)), entry))
		free(TAKE(entry));
	return entry;
}

static void probe_state_free(struct address_removal *probes, struct probe_state *entry)
{
	probes->summary.memory_revision += entry->failback.state != FAILBACK_IN;
	/* The analyzer believes that a table which is not empty may have no first item. */
	TABLE_DELETE(probes->entries, entry); /* NOLINT(clang-analyzer-core.NullDereference) */
	free(entry);
}

static bool probe_state_is_out(const struct probe_state *entry)
{
	return entry && entry->failback.state != FAILBACK_IN;
}

static void inherit_failure(struct address_removal *probes, struct probe_state *entry,
			    const struct probe_state *from)
{
	probes->summary.memory_revision += !probe_state_is_out(entry);
	entry->failback = (struct failback){ FAILBACK_OUT, .shed_permille = ALL_PERMILLE };
	entry->failure = from->failure;
}

static struct target_group *target_group_new(struct probes_update *update, uint64_t key)
{
	struct target_group *group = ARENA_NEW(&update->arena, struct target_group);

	if (group)
		group->key = key;
	if (group && TABLE_ADD(update->groups, span_of(&group->key, sizeof(key)), group))
		return group;
	update->is_out_of_memory = true;
	return &update->spare;
}

static struct target_group *target_group_get(struct probes_update *update, uint64_t key)
{
	struct target_group *group;

	TABLE_FIND(update->groups, span_of(&key, sizeof(key)), group);
	return group ?: target_group_new(update, key);
}

/* ---- evidence ---- */

/* A failed load balancer does not recover by getting other addresses. While all addresses of a host
 * name are removed, each new one therefore starts as removed. */
static void list_host_address(struct probes_update *update, const struct reach_target *target,
			      struct probe_state *entry)
{
	const struct probe_state *host = probe_state_find(update->probes, target->host_key);
	struct host_address *address = ARENA_NEW(&update->arena, struct host_address);

	update->is_out_of_memory |= !address;
	if (!address)
		return;
	*address = (struct host_address){ update->hosts, target_group_get(update, target->host_key),
					  entry,
					  target->endpoints->owner && target->check->is_inverted };
	update->hosts = address;
	if (!entry->was_listed && probe_state_is_out(host)) {
		inherit_failure(update->probes, entry, host);
		entry->failure.at = update->now;
	}
}

static void remember_host_failures(struct probes_update *update)
{
	for (const struct host_address *at = update->hosts; at; at = at->next) {
		if (probe_state_is_out(at->entry))
			at->host->failed = at->entry;
		else
			at->host->any_ok |= !at->fails_host;
	}
	for (const struct host_address *at = update->hosts; at; at = at->next) {
		struct probe_state *host = probe_state_find(update->probes, at->host->key);

		if (host && (at->host->any_ok || !at->host->failed)) {
			probe_state_free(update->probes, host);
		} else if (!at->host->any_ok && at->host->failed &&
			   (host = probe_state_get(update->probes, at->host->key))) {
			inherit_failure(update->probes, host, at->host->failed);
			host->listed_at = update->now;
		}
	}
}

static void on_probe_target(const struct reach_target *target, void *arg)
{
	struct probes_update *update = arg;
	struct probe_state *entry = probe_state_get(update->probes, target->key);

	if (entry && !entry->candidate &&
	    (entry->candidate = ARENA_NEW(&update->arena, struct probed_target))) {
		*entry->candidate = (struct probed_target){ update->candidates, .entry = entry };
		update->candidates = entry->candidate;
		update->n_candidates++;
	}
	if (!entry || !entry->candidate) {
		update->is_out_of_memory = true;
		return;
	}
	struct reach_target *chosen = &entry->candidate->target;
	bool has_standby = chosen->has_standby || target->has_standby;

	/* Edges and names may share an address. A gossiped probe has more vantage points. */
	if (!chosen->is_probed || (chosen->local_key && !target->local_key && !target->edge))
		*chosen = *target;
	if (chosen->is_probed && chosen->edge && update->view->is_isolated) {
		chosen->is_probed = false;
		chosen->is_silent = chosen->check && chosen->check->is_http;
	}
	chosen->has_standby = has_standby;
	chosen->region_name = update->request->regions[chosen->region].name;
	if (target->endpoints && target->host_key)
		list_host_address(update, target, entry);
}

static struct address_votes *find_address_votes(uint64_t key, void *arg)
{
	const struct probes_update *update = arg;
	struct target_group *group;

	TABLE_FIND(update->groups, span_of(&key, sizeof(key)), group);
	return group && group->votes.region ? &group->votes : NULL;
}

static void count_target_votes(struct probes_update *update, struct reach_results local)
{
	static const struct address_votes none;

	for (struct probed_target *at = update->candidates; at; at = at->next) {
		const struct reach_target *target = &at->target;

		at->votes = &none;
		if (!(target->is_probed || target->is_silent) ||
		    (target->endpoints && target->endpoints->is_pending))
			continue;
		struct address_votes *votes =
			&target_group_get(update, target->local_key ?: target->key)->votes;

		*votes = (struct address_votes){ target->local_key ? "" : target->region_name,
						 .is_local = target->local_key };
		if (target->check && target->addr.len == 0) {
			votes->all.n_ok = target->check->is_inverted;
			votes->all.n_failed = !target->check->is_inverted;
			votes->outcome = REACH_UNRESOLVED;
		}
		at->votes = votes;
	}
	probe_votes_count_addresses(update->view, local, find_address_votes, update);
	for (size_t i = 0; i < update->view->n_members; i++)
		update->n_gtms += (update->view->members[i].roles & ROLE_GTM) &&
				  member_is_known_live(&update->view->members[i]);
}

/* ---- peers ---- */

static bool is_path_outcome(enum reach_outcome outcome)
{
	return outcome <= REACH_TIMEOUT || outcome == REACH_NO_ROUTE || outcome == REACH_STALLED ||
	       outcome == REACH_UNRELIABLE || outcome == REACH_NO_QUIC;
}

/* A closed port is left to the half-open connect. So is a client probe's failure to connect, which
 * is still reported for a while after an outage. A single vantage point may
 * have a bad path of its own. */
static bool client_probe_is_ignored(const struct probes_update *update,
				    const struct probed_target *at)
{
	const struct probe_state *port =
		probe_state_find(update->probes, reach_key(&at->target.addr, NULL));
	const struct probe_health *votes = &at->votes->all;

	if (!port || !port->candidate || !(votes->n_ok + votes->n_failed))
		return true;
	const struct probe_health *connects = &port->candidate->votes->all;
	if (RULE(client_probe_quorum) && at->target.layer <= LAYER_TLS &&
	    votes->n_ok + votes->n_failed < MIN(connects->n_ok, (int)QUORUM_VOTES))
		return true;
	return RULE(closed_port_first) && at->votes->outcome != REACH_UNRELIABLE &&
	       (!connects->n_ok || reach_is_connect_failure(at->votes->outcome));
}

static void join_client_probe(struct probes_update *update, struct probed_target *at)
{
	const struct reach_target *target = &at->target;
	const char *host = target->layer == LAYER_CERTIFICATE ? target->host : "";
	uint64_t region = UINT64_C(1) << target->region;

	at->peers = target_group_get(
		update,
		hash_fixed(span_str(host), (addr_ip(&target->addr).len + target->layer) << 24));
	at->is_ignored = client_probe_is_ignored(update, at);
	if (target->layer > LAYER_TLS)
		at->paths = at->peers;
	if (at->is_ignored)
		return;
	at->peers->regions |= region;
	if (target->layer <= LAYER_TLS) {
		struct path_voters *voters =
			&update->path_voters[target->region][addr_ip(&target->addr).len == 16];

		voters->all |= at->votes->all.voter_regions;
		voters->troubled |= at->votes->all.troubled_regions;
	}
	at->address->responds |= target->layer <= LAYER_TLS && !at->votes->all.n_troubled;
	if (!probes_are_troubled(&at->votes->all))
		at->peers->any_ok = true;
	else if (!probe_state_is_out(at->entry))
		at->paths->troubled_regions |= region;
}

static void join_basic_group(struct target_group *group, const struct probed_target *at)
{
	const struct probe_health *votes = &at->votes->all;

	group->any_ok |= votes->n_ok > 0;
	group->any_has_worked |= at->votes->has_worked;
	group->any_unknown |= votes->n_ok + votes->n_failed == 0;
	if (votes->n_ok && !at->target.edge)
		group->passing_regions |= UINT64_C(1) << at->target.region;
	if (at->target.check || votes->n_ok || votes->n_failed)
		group->regions |= UINT64_C(1) << at->target.region;
}

static bool is_shut_out(const struct address_votes *votes)
{
	return votes->all.n_failed > votes->all.n_ok && reach_is_connect_failure(votes->outcome);
}

static void join_default_probe(struct probes_update *update, struct probed_target *at)
{
	const struct reach_endpoints *endpoints = at->target.endpoints;
	uint64_t name = endpoints ? endpoints->name_id : 0;

	at->port = target_group_get(
		update, hash_fixed(SPAN_LIT("port"), name + addr_port(&at->target.addr)));
	join_basic_group(at->port, at);
}

static void join_target_groups(struct probes_update *update, struct probed_target *at)
{
	const struct reach_target *target = &at->target;
	const struct span ip = addr_ip(&target->addr);
	const struct span service = span_str(target->check ? target->check->service : "");
	struct target_group *address = at->address = target_group_get(update, hash_keyed(ip));
	int *path_trouble = &update->path_trouble[target->region][ip.len == 16];

	*path_trouble -= target->edge && !address->is_address;
	address->is_address = ip.len > 0;
	if (target->edge && !target->check && target->layer <= LAYER_TLS &&
	    at->votes->all.n_troubled && is_path_outcome(at->votes->outcome)) {
		*path_trouble += address->has_path_trouble ? 0 : 2;
		address->has_path_trouble = true;
	}
	at->family = target_group_get(update, hash_fixed(service, ip.len << 16));
	at->paths = target_group_get(update, hash_fixed(SPAN_NONE, ip.len << 24));
	if (target->edge)
		at->edge = target_group_get(
			update, hash_keyed(span_of(target->edge->id.bytes, MEMBER_ID_BYTES)) + 1);
	if (target->layer != LAYER_BASIC) {
		join_client_probe(update, at);
		return;
	}
	at->peers = target_group_get(update, hash_fixed(service, addr_port(&target->addr)));
	join_basic_group(address, at);
	join_basic_group(at->family, at);
	join_basic_group(at->peers, at);
	if (at->edge && (!target->check || !update->request->n_default_ports))
		at->edge->has_open_port |= !is_shut_out(at->votes);
	if (!target->check) {
		join_default_probe(update, at);
		return;
	}
	at->service = target_group_get(update, hash_fixed(service, UINT64_MAX));
	at->service->any_ok |= at->votes->all.n_ok > 0;
	at->service->has_non_endpoint |= !target->endpoints;
	at->service->has_own_probes |= target->endpoints && target->endpoints->id;
	at->service->has_hope |= target->has_standby || at->votes->all.n_ok ||
				 (!at->votes->all.n_failed && !probe_state_is_out(at->entry));
}

/* True if the clients' alternative does not get the same probe, so there is nothing to compare.
 * Omitting h3 moves no client. An edge's default probe concerns all services, which must not lose
 * IPv6 because the vantage points have. */
static bool target_has_no_peers(const struct probed_target *at)
{
	if (at->target.layer != LAYER_BASIC)
		return at->target.layer == LAYER_QUIC;
	if (at->target.edge && !at->target.check && addr_ip(&at->target.addr).len == 16)
		return false;
	return at->target.has_standby || (at->service && at->service->has_own_probes);
}

static bool fails_in_many_regions(const struct target_group *group)
{
	return !group->any_ok && __builtin_popcountll(group->regions) > 1;
}

/* True for a port or a certificate that no address of the name has offered, at an address that
 * works otherwise. The default probe cannot know which of them clients use. */
static bool target_is_unused(const struct probed_target *at)
{
	if (at->target.check || at->target.layer == LAYER_QUIC || at->votes->has_worked)
		return false;
	return at->address->any_has_worked && !(at->port ?: at->peers)->any_ok;
}

/* Such a probe is more likely misconfigured, or its port has been closed on purpose, or the vantage
 * points have lost that address family. */
static bool probe_fails_everywhere(const struct probed_target *at)
{
	const struct reach_target *target = &at->target;

	/* Edges without a client probe may be full, and have the same fault. */
	if (target->layer != LAYER_BASIC)
		return fails_in_many_regions(at->peers) ||
		       (!at->peers->any_ok &&
			!(at->family->passing_regions & ~(UINT64_C(1) << target->region)));
	/* After a restart, its failure may be reported before its peers pass. */
	if (probe_state_is_out(at->entry) && at->family->any_unknown)
		return false;
	/* A service with only endpoints has no other source of health. */
	if (at->service && !at->service->has_non_endpoint &&
	    (!at->service->any_ok || addr_ip(&target->addr).len == 4))
		return false;
	if (fails_in_many_regions(at->family))
		return true;
	if (target->check)
		return !at->peers->any_ok;
	return fails_in_many_regions(at->peers) && at->address->any_ok;
}

/* Vantage points with packet loss of their own can be the majority at the other addresses. Two
 * that have trouble with only this region outweigh them. */
static bool fails_only_here(const struct probes_update *update, const struct probed_target *at)
{
	const struct reach_target *target = &at->target;
	const bool is_v6 = addr_ip(&target->addr).len == 16;
	struct path_voters elsewhere = { 0 };

	if (target->layer == LAYER_BASIC || target->layer > LAYER_TLS || at->votes->all.n_ok)
		return false;
	for (size_t i = 0; i < REACH_MAX_REGIONS; i++) {
		if (i == target->region || !(at->peers->regions >> i & 1))
			continue;
		elsewhere.all |= update->path_voters[i][is_v6].all;
		elsewhere.troubled |= update->path_voters[i][is_v6].troubled;
	}
	return __builtin_popcountll(at->votes->all.failed_regions & elsewhere.all &
				    ~elsewhere.troubled) >= QUORUM_REGIONS;
}

static enum probe_peers_state compare_with_peers(const struct probes_update *update,
						 const struct probed_target *at)
{
	bool may_be_loss = at->target.layer != LAYER_BASIC || reach_is_timeout(at->votes->outcome);

	if (target_is_unused(at))
		return PEERS_FAIL;
	if (target_has_no_peers(at))
		return PEERS_NONE;
	if (RULE(fails_only_here) && fails_only_here(update, at))
		return PEERS_PASS;
	if (RULE(probe_fails_everywhere) && probe_fails_everywhere(at))
		return PEERS_FAIL;
	if (RULE(troubled_peers) && may_be_loss &&
	    (at->paths->troubled_regions & ~(UINT64_C(1) << at->target.region)))
		return PEERS_TROUBLED;
	return PEERS_PASS;
}

/* ---- one target ---- */

static void remember_votes(struct probes_update *update, struct probed_target *at)
{
	const struct probe_health *all = &at->votes->all;
	const enum reach_outcome outcome = at->votes->outcome;
	struct probe_state *entry = at->entry;

	if (all->n_failed > all->n_ok)
		entry->failure = (struct probe_failure){ outcome, all->n_failed,
							 (uint16_t)(all->n_failed + all->n_ok),
							 entry->failure.at };
	double load_rps = at->target.edge ? at->target.edge->load_rps : 0;
	double age = (double)mono_diff_ms(update->now, entry->listed_at) / USUAL_LOAD_HALF_LIFE_MS;

	entry->usual_rps = fmax(load_rps, entry->usual_rps * exp2(-age));
	at->is_served = load_rps > 0 && 100 * load_rps >= SERVED_PCT * entry->usual_rps;
}

/* A fault of the link to the vantage points affects most addresses of the region, in each family,
 * and breaks no single port. Otherwise, the edge's requests may arrive at its other addresses. */
static bool fault_may_be_link(const struct probes_update *update, const struct probed_target *at)
{
	const int *trouble = update->path_trouble[at->target.region];
	bool other_port_works =
		at->target.layer == LAYER_BASIC
			? !at->target.check && at->address->any_ok
			: at->address->responds && at->votes->outcome != REACH_UNRELIABLE;

	return MAX(trouble[0], trouble[1]) > 0 && MIN(trouble[0], trouble[1]) >= 0 &&
	       is_path_outcome(at->votes->outcome) && (at->votes->all.n_ok || !other_port_works);
}

/* A firewall that admits only clients stops the probes from connecting, while requests arrive on
 * new connections. An edge of a large region has only an estimate of its own load. */
static bool fault_may_be_firewall(const struct probed_target *at)
{
	const struct view_member *edge = at->target.edge;

	if (!at->is_served || !reach_is_connect_failure(at->votes->outcome))
		return false;
	return edge->load_is_share ? at->may_be_link : !edge->traffic.counts[TRAFFIC_NO_ARRIVALS];
}

static bool clients_outvote(const struct probed_target *at)
{
	/* The stray requests of a removed address prove nothing. */
	if (!at->is_served || probe_state_is_out(at->entry))
		return false;
	if (RULE(clients_outvote_link) && at->may_be_link &&
	    __builtin_popcountll(at->votes->all.failed_regions) < QUORUM_REGIONS)
		return true;
	/* The clients may all use a port or an address that is open. */
	return at->may_be_firewall && !at->edge->has_open_port;
}

static enum probe_verdict judge_target(const struct probes_update *update, struct probed_target *at)
{
	struct probe_health votes = at->votes->all;

	if (at->is_ignored && !probe_state_is_out(at->entry))
		return VERDICT_UNKNOWN;
	/* A server treats all vantage points alike: if one passes, the others fail by chance. */
	if (RULE(unanimous_responses) && at->target.check &&
	    (votes.n_ok || at->votes->is_wavering) &&
	    !reach_is_connect_failure(at->votes->outcome) && !probe_state_is_out(at->entry))
		return VERDICT_PASSES;
	votes.peers = compare_with_peers(update, at);
	/* The wait for other addresses to show the fault begins with the first signs. */
	at->may_fail = RULE(wait_from_first_signs) && votes.peers == PEERS_PASS &&
		       at->target.layer != LAYER_BASIC && probes_are_troubled(&votes);
	votes.quorum = update->view->n_members == 1 ? 1 : QUORUM_VOTES;
	if (at->votes->is_local)
		votes.quorum = at->target.addr.len ? update->n_gtms / 2 + 1 : 1;
	at->may_be_link = fault_may_be_link(update, at);
	at->may_be_firewall = RULE(clients_outvote_firewall) && fault_may_be_firewall(at);
	return probe_judge(&votes, clients_outvote(at));
}

static const char *probed_service(const struct reach_target *target)
{
	if (target->layer != LAYER_CERTIFICATE)
		return target->check ? target->check->service : NULL;
	for (size_t i = 0; target->edge && i < target->edge->n_services; i++) {
		if (error_service_key(target->edge->services[i].name) ==
		    target->edge->ports.offer.service)
			return target->edge->services[i].name;
	}
	return target->host; /* not NULL, which would stand for all services */
}

static struct unreachable_address describe_address(const struct probed_target *at,
						   enum unreachable_state state)
{
	const struct reach_target *target = &at->target;
	bool may_be_link = at->may_be_link &&
			   __builtin_popcountll(at->votes->all.failed_regions) < QUORUM_REGIONS;
	bool may_be_blocked = (target->layer == LAYER_BASIC && at->is_served) ||
			      (!target->check && !at->votes->has_worked);

	if (target->layer == LAYER_QUIC && state <= UNREACHABLE_DAMPED)
		state = UNREACHABLE_NO_HTTP3;
	return (struct unreachable_address){
		.addr = target->addr,
		.region = target->region_name,
		.edge = target->edge ? target->edge->name : NULL,
		.service = probed_service(target),
		.is_endpoint = target->endpoints,
		.endpoint_id = target->endpoints ? target->endpoints->id : 0,
		.owner = target->endpoints ? target->endpoints->owner : NULL,
		.is_last = state == UNREACHABLE_REMOVED && at->service && !at->service->has_hope,
		.may_be_harmless =
			state == UNREACHABLE_EVERYWHERE && (may_be_link || may_be_blocked),
		.state = state,
		.outcome = at->entry->failure.outcome,
		.n_failing = at->entry->failure.n_failing,
		.n_vantage_points = at->entry->failure.n_voters,
	};
}

#define KV_TARGET(at)                                                                              \
	kv_addr("address", &(at)->target.addr), kv_str("region", (at)->target.region_name)

static void list_failing(struct probes_update *update, const struct probed_target *at,
			 enum unreachable_state state)
{
	const struct unreachable_address address = describe_address(at, state);
	const uint64_t numbers[] = { at->entry->key,           state,
				     address.outcome,          address.n_failing,
				     address.n_vantage_points, address.is_last,
				     address.may_be_harmless,  addr_port(&address.addr) };
	char text[UNREACHABLE_TEXT_MAX];

	buf_add(&update->failing, span_of(&address, sizeof(address)));
	update->fingerprint += hash_fixed(span_of(numbers, sizeof(numbers)),
					  hash_fixed(span_str(address.edge ?: address.region),
						     hash_fixed(span_str(address.service), 0)));
	if (state <= UNREACHABLE_DAMPED || at->entry->is_warned)
		return;
	at->entry->is_warned = true;
	LOG_WARN("steer.address_unverified", KV_TARGET(at),
		 kv_str("msg", unreachable_text(&address, text)));
}

static void log_address_change(const struct probed_target *at, enum probe_verdict verdict)
{
	static const char *const reasons[VERDICT_FAILS + 1] = {
		[VERDICT_UNKNOWN] = "no vantage point reports a failure any more",
		[VERDICT_PASSES] = "it passes its probe",
		[VERDICT_EVERYWHERE] = "the probe fails everywhere",
	};
	const struct unreachable_address address = describe_address(at, UNREACHABLE_REMOVED);
	char text[UNREACHABLE_TEXT_MAX];

	if (!probe_state_is_out(at->entry) && at->target.layer == LAYER_QUIC)
		LOG_INFO("steer.http3_up", KV_TARGET(at), kv_str("reason", reasons[verdict]));
	else if (!probe_state_is_out(at->entry))
		LOG_INFO("steer.address_up", KV_TARGET(at), kv_str("reason", reasons[verdict]));
	else if (at->target.layer == LAYER_QUIC)
		LOG_WARN("steer.http3_down", KV_TARGET(at),
			 kv_str("msg", unreachable_text(&address, text)));
	else
		LOG_WARN("steer.address_down", KV_TARGET(at),
			 kv_str("msg", unreachable_text(&address, text)));
}

/* How long the verdict must last. Client probes find a fault by chance, so its extent shows late.
 * After a failure of all addresses, they recover a few seconds apart. A firewall does not show at
 * all ports at once. */
static int64_t removal_wait_ms(const struct probed_target *at, enum probe_verdict verdict)
{
	if (verdict == VERDICT_SPREADING)
		return SAME_OUTAGE_MS;
	if (RULE(confirm_few_votes) && verdict == VERDICT_UNCONFIRMED)
		return CONFIRM_MS;
	if (RULE(confirm_client_probes) && at->target.layer != LAYER_BASIC)
		return CONFIRM_MS;
	if (RULE(confirm_after_everywhere) && at->entry->verdict == VERDICT_EVERYWHERE)
		return CONFIRM_MS;
	return at->may_be_firewall ? CONFIRM_MS : 0;
}

/* A slow probe needs longer for its first result after a restart. */
static bool failure_has_expired(const struct probed_target *at, mono_t now)
{
	const struct reach_check *check = at->target.check;
	int64_t ms = check ? (int64_t)MAX(check->fall, check->rise) *
				     (check->interval_ms + check->timeout_ms)
			   : 0;

	return mono_diff_ms(now, at->entry->failure.at) >= MAX(ms, (int64_t)NO_EVIDENCE_MS);
}

static void follow_verdict(struct probes_update *update, const struct probed_target *at,
			   enum probe_verdict verdict)
{
	const struct failover_conf *conf = update->conf;
	struct probe_state *entry = at->entry;
	struct failback *failback = &entry->failback;
	bool fails = verdict >= VERDICT_SPREADING;
	mono_t now = update->now;
	/* Gossip decides the health of a suspect edge: this GTM may be the one cut off. */
	bool is_suspect = RULE(spare_suspect_edges) && at->target.edge &&
			  at->target.edge->state == MEMBER_SUSPECT;

	entry->failing_since = fails || (at->may_fail && verdict == VERDICT_PASSES)
				       ? mono_min(entry->failing_since, now)
				       : MONO_NEVER;
	if (fails) {
		entry->failure.at = now;
		if (probe_state_is_out(entry) ||
		    (!is_suspect &&
		     mono_diff_ms(now, entry->failing_since) >= removal_wait_ms(at, verdict)))
			failback_fail(failback, 0, conf->flap_half_life_ms, now);
		if (at->service && !at->service->has_hope)
			failback->penalty = 0;
	} else if (verdict == VERDICT_EVERYWHERE) {
		*failback = (struct failback){ 0 };
	} else if (verdict == VERDICT_PASSES || failure_has_expired(at, now)) {
		/* The probe's `rise` has been the wait after a first failure. */
		int64_t wait_ms =
			health_pace(failback, 0, conf, now).wait_ms - conf->return_after_ms;

		failback_pass(failback, &(struct failback_pace){ .wait_ms = wait_ms }, now);
	}
	update->is_waiting |=
		fails != probe_state_is_out(entry) ||
		(verdict > VERDICT_PASSES && at->is_served && !fails && !target_is_unused(at));
}

/* An unused port is normal, and so is a placeholder certificate behind a CDN. */
static bool failure_is_expected(const struct probed_target *at)
{
	return target_is_unused(at) &&
	       (at->target.layer == LAYER_BASIC || at->target.layer == LAYER_CERTIFICATE);
}

static void evaluate_target(struct probes_update *update, struct probed_target *at)
{
	struct probe_state *entry = at->entry;
	bool was_out = probe_state_is_out(entry), is_probed = at->target.is_probed;
	enum address_state state = at->votes->all.n_failed ? ADDRESS_UNVERIFIED : ADDRESS_UNKNOWN;

	if (is_probed)
		remember_votes(update, at);
	enum probe_verdict verdict = is_probed ? judge_target(update, at) : VERDICT_UNKNOWN;
	if (is_probed)
		follow_verdict(update, at, verdict);
	else /* it keeps its state while its edge is dead or draining */
		entry->failing_since = MONO_NEVER;
	if (entry->verdict != VERDICT_EVERYWHERE || verdict == VERDICT_PASSES)
		entry->verdict = verdict;
	entry->is_warned &= verdict != VERDICT_PASSES;
	if (probe_state_is_out(entry) != was_out) {
		update->probes->summary.memory_revision++;
		log_address_change(at, verdict);
	}
	if (probe_state_is_out(entry)) {
		list_failing(update, at,
			     verdict == VERDICT_PASSES ? UNREACHABLE_DAMPED : UNREACHABLE_REMOVED);
		state = ADDRESS_UNREACHABLE;
	} else if (verdict == VERDICT_EVERYWHERE || verdict == VERDICT_OUTVOTED) {
		if (!failure_is_expected(at))
			list_failing(update, at,
				     verdict == VERDICT_OUTVOTED ? UNREACHABLE_OUTVOTED
								 : UNREACHABLE_EVERYWHERE);
	} else if (at->votes->all.n_ok) {
		state = ADDRESS_REACHABLE;
	}
	if (is_probed && (at->target.layer == LAYER_BASIC ||
			  (state == ADDRESS_UNREACHABLE && at->target.layer != LAYER_QUIC)))
		at->address->state = MAX(at->address->state, state);
}

/* ---- an update ---- */

static void add_to_site(struct probes_update *update, const struct probed_target *at)
{
	uint64_t key = site_votes_key_of(&at->target);

	if (!key || !(at->target.is_probed || at->target.is_silent))
		return;
	struct site_votes *site = &target_group_get(update, key)->site;

	site->key = key;
	site_votes_add(site, &at->target, &at->votes->all, probe_state_is_out(at->entry));
}

static int summarize_addresses(struct probes_update *update)
{
	struct address_removal *probes = update->probes;
	struct address_summary *summary = &probes->summary;
	size_t n = update->failing.len / sizeof(struct unreachable_address);
	struct unreachable *failed = NULL;
	struct target_group *group, *next;

	memset(summary->n_addresses, 0, sizeof(summary->n_addresses));
	TABLE_FOREACH (update->groups, group, next) {
		summary->n_addresses[group->state] += group->is_address;
		if (!group->site.key)
			continue;
		buf_add(&update->sites, span_of(&group->site, sizeof(group->site)));
		update->fingerprint += site_votes_hash(&group->site);
	}
	size_t n_sites = update->sites.len / sizeof(struct site_votes);
	summary->update_at =
		update->is_waiting ? mono_add_ms(update->now, REACH_INTERVAL_MS) : MONO_NEVER;
	const struct reach_request *request = update->request;
	for (size_t i = 0; n > 0 && i < request->n_checks + request->n_local_checks; i++)
		update->fingerprint += hash_fixed(span_str(reach_check_at(request, i)->service), 0);
	if (update->failing.failed || update->sites.failed || update->is_out_of_memory)
		return err_new(-ENOMEM);
	if (update->fingerprint == probes->fingerprint)
		return 0;
	int r = n + n_sites ? unreachable_new((void *)update->failing.at, n, request, &failed) : 0;
	if (failed)
		r = unreachable_set_sites(failed, (void *)update->sites.at, n_sites);
	if (r < 0) {
		unreachable_unref(failed);
		return err_pass(r);
	}
	unreachable_unref(summary->unreachable);
	summary->unreachable = failed;
	probes->fingerprint = update->fingerprint;
	return 0;
}

static void expire_targets(const struct probes_update *update)
{
	struct address_removal *probes = update->probes;
	struct probe_state *entry, *next;

	TABLE_FOREACH (probes->entries, entry, next) {
		entry->was_listed = entry->candidate;
		if (TAKE(entry->candidate))
			entry->listed_at = update->now;
		else if (TABLE_COUNT(probes->entries) > update->n_candidates + MAX_IDLE_ENTRIES ||
			 mono_diff_ms(update->now, entry->listed_at) > MAX_IDLE_MS)
			probe_state_free(probes, entry);
	}
}

int address_removal_update(struct address_removal *probes, const struct reach_request *request,
			   const struct view *view, struct reach_results local,
			   const struct failover_conf *conf, mono_t now)
{
	struct probes_update update = { probes, request, view, conf, .now = now };

	arena_init(&update.arena, SCRATCH_BYTES);
	buf_init(&update.failing, SCRATCH_BYTES);
	buf_init(&update.sites, SCRATCH_BYTES);
	if (!reach_targets_each(request, view, 0, on_probe_target, &update) && !probes->is_capped) {
		probes->is_capped = true;
		LOG_WARN("probe.too_many", kv_uint("limit", REACH_MAX_CHECK_TARGETS),
			 kv_str("msg",
				"services with a `probe` have more addresses than the limit; "
				"the rest get only the default probe"));
	}
	count_target_votes(&update, local);
	for (struct probed_target *at = update.candidates; at; at = at->next) {
		if (at->target.is_probed)
			join_target_groups(&update, at);
	}
	int r = update.is_out_of_memory ? err_new(-ENOMEM) : 0;
	if (r == 0) {
		for (struct probed_target *at = update.candidates; at; at = at->next) {
			evaluate_target(&update, at);
			add_to_site(&update, at);
		}
		remember_host_failures(&update);
		r = summarize_addresses(&update);
	}
	expire_targets(&update);
	TABLE_CLEAR(update.groups);
	buf_fini(&update.failing);
	buf_fini(&update.sites);
	arena_fini(&update.arena);
	return err_pass(r);
}

/* ---- life cycle ---- */

int address_removal_new(struct address_removal **ret_probes)
{
	struct address_removal *probes = calloc(1, sizeof(*probes));

	if (!probes)
		return err_new(-ENOMEM);
	probes->summary.update_at = MONO_NEVER;
	*ret_probes = probes;
	return 0;
}

void address_removal_free(struct address_removal *probes)
{
	struct probe_state *entry, *next;

	if (!probes)
		return;
	TABLE_FOREACH (probes->entries, entry, next)
		probe_state_free(probes, entry);
	unreachable_unref(probes->summary.unreachable);
	free(probes);
}

const struct address_summary *address_removal_summary(const struct address_removal *probes)
{
	return &probes->summary;
}

bool address_removal_is_out(const struct address_removal *probes, uint64_t key)
{
	return probe_state_is_out(probe_state_find(probes, key));
}

/* Each key as 8 bytes, big-endian, and a byte of SAVED_ bits. */
void address_removal_save(const struct address_removal *probes, struct buf *out)
{
	struct probe_state *entry, *next;

	TABLE_FOREACH (probes->entries, entry, next) {
		if (!probe_state_is_out(entry))
			continue;
		for (int shift = 56; shift >= 0; shift -= 8)
			buf_add_byte(out, (uint8_t)(entry->key >> shift));
		buf_add_byte(out, (uint8_t)(SAVED_IS_OUT | entry->failure.outcome));
	}
}

void address_removal_load(struct address_removal *probes, struct span bytes, mono_t now)
{
	struct cursor cursor = cursor_over(bytes);

	for (;;) {
		uint64_t key = cursor_u64(&cursor);
		uint8_t bits = cursor_u8(&cursor);

		if (cursor.failed)
			return;
		struct probe_state *entry =
			bits & SAVED_IS_OUT ? probe_state_get(probes, key) : NULL;
		if (!entry)
			continue;
		entry->listed_at = now;
		entry->failure = (struct probe_failure){ bits & SAVED_OUTCOME, .at = now };
		entry->failback = (struct failback){ FAILBACK_OUT, .shed_permille = ALL_PERMILLE };
	}
}
