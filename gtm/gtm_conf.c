/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_conf: the tables, and the checks that tables cannot say.
 */
#include "gtm/gtm_conf.h"

#include <ctype.h>
#include <sys/stat.h>

#include "core/obj.h"
#include "core/rights.h"
#include "gtm/sign/dnskey.h"
#include "gtm/steer/table.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

/* clang-format off */
#define S      INT64_C(1000)
#define DAY_MS (86400 * S)
/* As CONF_DURATION, and sets has_NAME if the key is in the file. */
#define DURATION_GIVEN(type_, name_, field_, min_ms_, max_ms_, initial_, help_) \
	{ .name = #name_, .type = CONF_TYPE_DURATION, CONF_AT(type_, field_), .set_offset = offsetof(type_, has_##name_), .has_range = true, .min = (min_ms_), .max = (max_ms_), .initial = (initial_), .help = (help_) }

static const struct conf_choice policies[] = {
	{ "nearest", STEER_NEAREST }, { "latency", STEER_LATENCY }, { "failover", STEER_FAILOVER }, { "weighted", STEER_WEIGHTED }, { "all", STEER_ALL }, { NULL, 0 }
};

static const struct conf_key weight_keys[] = {
	{ .name = "", .type = CONF_TYPE_COUNT, .offset = offsetof(struct gtm_weight_conf, weight), .has_range = true, .min = 0, .max = 1000000, .required = true,
	  .help = "its share of the clients, relative to the sum of all weights; with 0 it gets clients only when the other regions are down or full" },
	CONF_END
};
static const struct conf_section weight_section = {
	.name = "dns.zones[].steer[].weights", .struct_size = sizeof(struct gtm_weight_conf), .keys = weight_keys,
	.key_offset = offsetof(struct gtm_weight_conf, region),
	.help = "Regions, and how many clients each gets.",
};

static const struct conf_key override_keys[] = {
	CONF_LIST_OF(struct gtm_override_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_OPTIONAL, "clients (or resolvers, where nobody says who asks) in these networks"),
	CONF_LIST_OF(struct gtm_override_conf, countries, n_countries, CONF_TYPE_STRING, CONF_OPTIONAL, "in these countries, by `geography.database`: `[IE, FR]`"),
	CONF_LIST_OF(struct gtm_override_conf, continents, n_continents, CONF_TYPE_STRING, CONF_OPTIONAL, "on these continents: AF, AN, AS, EU, NA, OC, SA"),
	CONF_LIST_OF(struct gtm_override_conf, regions, n_regions, CONF_TYPE_STRING, CONF_REQUIRED, "the first of these that is up; when none is, the policy decides"),
	CONF_END
};
static const struct conf_section override_section = {
	.name = "dns.zones[].steer[].overrides[]", .struct_size = sizeof(struct gtm_override_conf), .keys = override_keys,
	.help = "Where some clients go, whatever the policy says. The first that holds for a client decides.",
};

static const struct conf_key https_keys[] = {
	CONF_LIST_OF(struct gtm_https_conf, alpn, n_alpn, CONF_TYPE_STRING, CONF_OPTIONAL, "protocols besides HTTP/1.1: `[h2]`"),
	CONF_COUNT  (struct gtm_https_conf, port, 1, 65535, CONF_NO_INITIAL, "when it is not 443"),
	CONF_END
};
static const struct conf_section https_section = {
	.name = "dns.zones[].steer[].https", .struct_size = sizeof(struct gtm_https_conf), .keys = https_keys,
	.help = "The name has an HTTPS record (RFC 9460), with the addresses that a client would get as hints: browsers connect at once, by HTTP/2 and over TLS.",
};

static const struct conf_key steer_keys[] = {
	CONF_STRING  (struct gtm_steer_conf, name,    CONF_REQUIRED, CONF_NO_INITIAL, "the name, in the zone, that is steered; it has A and AAAA by steering alone"),
	CONF_STRING  (struct gtm_steer_conf, service, CONF_REQUIRED, CONF_NO_INITIAL, "the service whose health decides, as edges call it"),
	CONF_CHOICE (struct gtm_steer_conf, policy, policies, "nearest", "how a region is chosen: the nearest that is up, by measured latency or else by geography; the same without geography (latency); the first of `regions` that is up (failover); by `weights`; or all that are up at once"),
	{ .name = "explore", .type = CONF_TYPE_BOOL, CONF_AT(struct gtm_steer_conf, explore), .set_offset = offsetof(struct gtm_steer_conf, has_explore), .initial = "true",
	  .help = "its clients may be sent to a region that could be nearer, for a while, so that this is measured (`steering.latency`)" },
	CONF_LIST_OF(struct gtm_steer_conf, needs, n_needs, CONF_TYPE_STRING, CONF_OPTIONAL, "other services: where one of them does not work, this one is down, under all its names"),
	CONF_LIST_OF(struct gtm_steer_conf, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "the regions that the name may be answered with, in the order of a failover; without them, all"),
	CONF_MAP    (struct gtm_steer_conf, weights, n_weights, &weight_section, "with `policy: weighted`: which part of the clients each region gets: `{eu-west: 3, us-east: 1}`"),
	CONF_LIST   (struct gtm_steer_conf, overrides, n_overrides, &override_section, CONF_OPTIONAL, "clients that go elsewhere"),
	CONF_DURATION(struct gtm_steer_conf, "ttl", ttl_ms, 1 * S, DAY_MS, "30s", "how long resolvers may keep the answer"),
	DURATION_GIVEN(struct gtm_steer_conf, failover_ttl, failover_ttl_ms, 1 * S, DAY_MS, "10s", "the same while one of the name's regions is down, if that is less: so clients are back soon when it is"),
	CONF_SECTION_OPTIONAL(struct gtm_steer_conf, https, &https_section, "an HTTPS record"),
	CONF_SECTION_OPTIONAL(struct gtm_steer_conf, probe, &probe_section, "its regions are looked at from outside"),
	CONF_COUNT   (struct gtm_steer_conf, answers, 1, STEER_MAX_ANSWERS, "1", "addresses in an answer, all of the chosen region (with `policy: all`, of all)"),
	CONF_END
};
static const struct conf_section steer_section = {
	.name = "dns.zones[].steer[]", .struct_size = sizeof(struct gtm_steer_conf), .keys = steer_keys,
	.help = "A name whose addresses are those of the nearest healthy region.",
};

static const struct conf_choice denials[] = {
	{ "nsec", GTM_DENIAL_NSEC }, { "nsec3", GTM_DENIAL_NSEC3 }, { "minimal", GTM_DENIAL_MINIMAL }, { "compact", GTM_DENIAL_COMPACT }, { NULL, 0 }
};

static const struct conf_choice key_policies[] = {
	{ "files", GTM_POLICY_FILES }, { "csk", GTM_POLICY_CSK }, { "ksk-and-zsk", GTM_POLICY_KSK_AND_ZSK }, { NULL, 0 }
};
static const struct conf_choice key_algorithms[] = { { "ecdsap256sha256", DNSKEY_ECDSA_P256 }, { "ed25519", DNSKEY_ED25519 }, { "13", DNSKEY_ECDSA_P256 }, { "15", DNSKEY_ED25519 }, { NULL, 0 } };

static const struct conf_key dnssec_keys[] = {
	CONF_PATH    (struct gtm_dnssec_conf, keys,   CONF_REQUIRED, CONF_NO_INITIAL, "the folder with the zone's keys, named as BIND and ldns name them: K<zone>.+013+<tag>.key and .private"),
	CONF_CHOICE  (struct gtm_dnssec_conf, denial, denials, "nsec", "how names that are not there are denied: by records that were signed with the zone, where nsec3 makes it harder to list it, and answers longer; or by such as are signed when somebody asks, so that nobody can list it (minimal: RFC 4470; compact: RFC 9824, shorter, and NOERROR to most who ask for DNSSEC)"),
	CONF_DURATION(struct gtm_dnssec_conf, "validity", validity_ms, 10 * S, 90 * DAY_MS, "14d", "how long a signature is valid; when half of that is over it is made anew"),
	CONF_CHOICE  (struct gtm_dnssec_conf, policy, key_policies, "files", "who makes keys: you, by files in the folder, whose times are followed; or we, and their successors in time: one that does all (csk), or one that signs the keys and one for the data"),
	{ .name = "algorithm", .type = CONF_TYPE_CHOICE, CONF_AT(struct gtm_dnssec_conf, algorithm), .set_offset = offsetof(struct gtm_dnssec_conf, has_algorithm), .choices = key_algorithms, .initial = "ecdsap256sha256",
	  .help = "of keys that we make; when it is changed, they are followed by such ones" },
	DURATION_GIVEN(struct gtm_dnssec_conf, ksk_lifetime, ksk_lifetime_ms, 0, 3650 * DAY_MS, "0s", "when a key that signs the keys, or does all, is followed by a new one, which the parent zone has to hear of; 0s: never"),
	DURATION_GIVEN(struct gtm_dnssec_conf, zsk_lifetime, zsk_lifetime_ms, 0, 3650 * DAY_MS, "90d", "when a key for the data is; 0s: never"),
	CONF_DURATION(struct gtm_dnssec_conf, "dnskey_ttl", dnskey_ttl_ms, 1 * S, 7 * DAY_MS, "1h", "how long resolvers keep the zone's keys: no new one signs before"),
	CONF_DURATION(struct gtm_dnssec_conf, "propagation_delay", propagation_ms, 0, 7 * DAY_MS, "1h", "how long it takes at most until all servers of the zone have what has changed; it is added to each TTL"),
	DURATION_GIVEN(struct gtm_dnssec_conf, max_zone_ttl, max_zone_ttl_ms, 1 * S, 30 * DAY_MS, "1d", "with a policy: no record of the zone has a longer TTL; a key is there for so long after its last signature"),
	DURATION_GIVEN(struct gtm_dnssec_conf, parent_ds_ttl, parent_ds_ttl_ms, 1 * S, 30 * DAY_MS, "1d", "with a policy: the TTL of the DS in the parent zone"),
	CONF_END
};
static const struct conf_section dnssec_section = {
	.name = "dns.zones[].dnssec", .struct_size = sizeof(struct gtm_dnssec_conf), .keys = dnssec_keys,
	.help = "The zone is signed by us.",
};

static const struct conf_key secondary_keys[] = {
	CONF_SCALAR(struct gtm_secondary_conf, CONF_TYPE_NAME_SERVER, address, CONF_REQUIRED, "where it hears that the zone has changed (NOTIFY): port 53. From this IP address it may ask for the zone"),
	CONF_STRING(struct gtm_secondary_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "the name of a key of `dns.keys` that it must sign with (TSIG), and that we sign with"),
	CONF_END
};
static const struct conf_section secondary_section = {
	.name = "dns.zones[].secondaries[]", .struct_size = sizeof(struct gtm_secondary_conf), .keys = secondary_keys,
	.help = "A name server that has the zone from us: it is told of changes, and may have AXFR and IXFR.",
};

static const struct conf_key primary_keys[] = {
	CONF_SCALAR(struct gtm_secondary_conf, CONF_TYPE_NAME_SERVER, address, CONF_REQUIRED, "where it answers, over TCP: port 53. From this IP address it may say that the zone has changed"),
	CONF_STRING(struct gtm_secondary_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "the name of a key of `dns.keys` that both sides sign with (TSIG)"),
	CONF_END
};
static const struct conf_section primary_section = {
	.name = "dns.zones[].primaries[]", .struct_size = sizeof(struct gtm_secondary_conf), .keys = primary_keys,
	.help = "A name server that we have the zone from. The next one is asked when one does not answer.",
};

static const struct conf_choice algorithms[] = {
	{ "hmac-sha1", 0 }, { "hmac-sha224", 1 }, { "hmac-sha256", 2 }, { "hmac-sha384", 3 }, { "hmac-sha512", 4 }, { NULL, 0 }
};
static const struct conf_key key_keys[] = {
	CONF_STRING(struct gtm_key_conf, name,   CONF_REQUIRED, CONF_NO_INITIAL, "as both sides call it; a domain name"),
	CONF_CHOICE(struct gtm_key_conf, algorithm, algorithms, "hmac-sha256", "of the signatures"),
	CONF_PATH  (struct gtm_key_conf, secret, CONF_REQUIRED, CONF_NO_INITIAL, "a file that only its owner and his group read, with the secret in base64"),
	CONF_END
};
static const struct conf_section key_section = {
	.name = "dns.keys[]", .struct_size = sizeof(struct gtm_key_conf), .keys = key_keys,
	.help = "A secret that we share with another name server (TSIG, RFC 8945).",
};

static const struct conf_key acme_keys[] = {
	CONF_LIST_OF(struct gtm_acme_conf, hosts,   n_hosts,   CONF_TYPE_STRING, CONF_REQUIRED, "each stands for itself and for its wildcard, whose challenges nobody can tell apart; the zone's file has a TXT record at `_acme-challenge.` before each"),
	CONF_LIST_OF(struct gtm_acme_conf, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "whose edges may ask; none: all edges"),
	CONF_END
};
static const struct conf_section acme_section = {
	.name = "dns.zones[].acme[]", .struct_size = sizeof(struct gtm_acme_conf), .keys = acme_keys,
	.help = "Hosts whose dns-01 challenges we answer when an edge asks: it gets a certificate for them by that.",
};

static const struct conf_key zone_keys[] = {
	CONF_STRING(struct gtm_zone_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "the zone's name"),
	CONF_PATH  (struct gtm_zone_conf, file, CONF_REQUIRED, CONF_NO_INITIAL, "an ordinary zone file: SOA, NS and all static names"),
	CONF_SECTION_OPTIONAL(struct gtm_zone_conf, dnssec, &dnssec_section, "signs the zone; without it, it is served as it is, also when others have signed it"),
	CONF_BOOL  (struct gtm_zone_conf, allow_unsigned, "false", "serve the zone unsigned although it was signed until now; otherwise such a reload, restart or upgrade is refused. Set it only after the parent's DS record is removed and its TTL has passed"),
	CONF_LIST  (struct gtm_zone_conf, primaries, n_primaries, &primary_section, CONF_OPTIONAL, "name servers that we have the zone from: `file` is then written by us, and need not be there"),
	CONF_LIST  (struct gtm_zone_conf, secondaries, n_secondaries, &secondary_section, CONF_OPTIONAL, "name servers that have the zone from us"),
	CONF_LIST  (struct gtm_zone_conf, steer, n_steer, &steer_section, CONF_OPTIONAL, "names that are steered"),
	CONF_LIST  (struct gtm_zone_conf, acme, n_acme, &acme_section, CONF_OPTIONAL, "names that edges may have certificates for"),
	CONF_END
};
static const struct conf_section zone_section = {
	.name = "dns.zones[]", .struct_size = sizeof(struct gtm_zone_conf), .keys = zone_keys,
	.help = "A zone that we are authoritative for.",
};

static const struct conf_key response_limit_keys[] = {
	{ .name = "rate", .type = CONF_TYPE_RATE, .offset = offsetof(struct response_limit_conf, rate_per_s), .has_range = true, .min = 1, .max = 1e6, .initial = "200/s",
	  .help = "how many answers alike go to one /24 or /56: for the same name; in all for names of a zone that are not there or that a wildcard answers; in all for each error" },
	CONF_COUNT  (struct response_limit_conf, slip, 0, 1000, "2", "one in so many of the others is answered by an empty one with TC, so that who does ask comes again over TCP; 0: none"),
	CONF_COUNT  (struct response_limit_conf, max_networks, 1000, 100000000, "100000", "for so many answers and networks at a time there is memory, 64 bytes each"),
	CONF_LIST_OF(struct response_limit_conf, exempt, n_exempt, CONF_TYPE_PREFIX, CONF_OPTIONAL, "networks that are not limited"),
	CONF_END
};
static const struct conf_section response_limit_section = {
	.name = "dns.response_limit", .struct_size = sizeof(struct response_limit_conf), .keys = response_limit_keys,
	.help = "Keeps others from using our answers against whoever's address they forge. Over UDP alone; who has a DNS cookie of ours is not limited.",
};

static const struct conf_choice dnstap_whats[] = {
	{ "queries", DNSTAP_QUERIES }, { "answers", DNSTAP_ANSWERS }, { "both", DNSTAP_QUERIES | DNSTAP_ANSWERS }, { NULL, 0 }
};
static const struct conf_key dnstap_keys[] = {
	CONF_SCALAR(struct dnstap_conf, CONF_TYPE_ADDRESS, listener, CONF_REQUIRED, "where somebody listens: `unix:/run/dnstap.sock`, or an address over TCP. It may come and go"),
	CONF_CHOICE(struct dnstap_conf, what, dnstap_whats, "both", "what is sent"),
	CONF_COUNT (struct dnstap_conf, one_in, 1, 1000000000, "1", "one in so many queries, with its answer"),
	CONF_STRING(struct dnstap_conf, identity, CONF_OPTIONAL, CONF_NO_INITIAL, "of this server"),
	CONF_END
};
static const struct conf_section dnstap_section = {
	.name = "dns.dnstap", .struct_size = sizeof(struct dnstap_conf), .keys = dnstap_keys,
	.help = "Queries and answers as they were, for a listener (dnstap.info). What it does not take in time is lost, and nobody waits.",
};

static const struct conf_key query_log_keys[] = {
	CONF_COUNT(struct query_log_conf, one_in, 1, 1000000000, "1", "one in so many queries; `weight` in its line says this number"),
	{ .name = "lines_per_second", .type = CONF_TYPE_COUNT, .offset = offsetof(struct query_log_conf, max_per_s), .has_range = true, .min = 1, .max = 10000, .initial = "100",
	  .help = "at most; the next line then says `suppressed=` and how many are missing" },
	CONF_END
};
static const struct conf_section query_log_section = {
	.name = "dns.query_log", .struct_size = sizeof(struct query_log_conf), .keys = query_log_keys,
	.help = "Lines `dns.query` in the log, at level info: who asked for what, and the answer's code. `{}` is all as it is given here.",
};

static const struct conf_key tls_keys[] = {
	{ .name = "listen", .type = CONF_TYPE_LIST, CONF_AT(struct gtm_tls_conf, listen), .n_offset = offsetof(struct gtm_tls_conf, n_listen), .item = CONF_TYPE_LISTEN, .required = true, .default_port = 853,
	  .help = "where they arrive: port 853" },
	CONF_PATH   (struct gtm_tls_conf, certificate, CONF_REQUIRED, CONF_NO_INITIAL, "PEM, the server's own first"),
	CONF_PATH   (struct gtm_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM; without it, it stands in `certificate`"),
	CONF_END
};
static const struct conf_section tls_section = {
	.name = "dns.tls", .struct_size = sizeof(struct gtm_tls_conf), .keys = tls_keys,
	.help = "Nobody on the way reads what is asked. The certificate is read again at a reload.",
};

static const struct conf_key dns_keys[] = {
	{ .name = "listen", .type = CONF_TYPE_LIST, CONF_AT(struct gtm_dns_conf, listen), .n_offset = offsetof(struct gtm_dns_conf, n_listen), .item = CONF_TYPE_LISTEN, .required = true, .default_port = 53,
	  .help = "where queries arrive, over UDP and TCP. `:53` is all IPv4 and IPv6 addresses, `0.0.0.0:53` only IPv4, and `[::]:53` only IPv6" },
	CONF_COUNT   (struct gtm_dns_conf, workers, 0, 512, "auto", "worker threads. `auto` or 0: one for each CPU that the affinity mask and the cgroup's CPU quota allow. A change needs a restart"),
	CONF_BOOL    (struct gtm_dns_conf, pin_workers, "false", "each worker stays on one processor, and gets the queries that arrive there (SO_INCOMING_CPU). A change needs a restart"),
	CONF_SECTION_OPTIONAL(struct gtm_dns_conf, tls, &tls_section, "queries over TLS (RFC 7858)"),
	CONF_DURATION(struct gtm_dns_conf, "tcp_idle_timeout", tcp.idle_timeout_ms, 100, 600 * S, "10s", "a connection over TCP or TLS without a whole query is closed"),
	{ .name = "tcp_connections", .type = CONF_TYPE_COUNT, .offset = offsetof(struct gtm_dns_conf, tcp.max_conns), .has_range = true, .min = 1, .max = 1000000, .initial = "1000",
	  .help = "connections of one worker and address; for more, idle ones have to go" },
	{ .name = "tcp_client_connections", .type = CONF_TYPE_COUNT, .offset = offsetof(struct gtm_dns_conf, tcp.max_client_conns), .has_range = true, .min = 0, .max = 1000000, .initial = "100",
	  .help = "connections of one client, which is an IPv4 address or a /64 of IPv6; more are closed at once; 0: any" },
	{ .name = "signed_denials", .type = CONF_TYPE_RATE, .offset = offsetof(struct gtm_dns_conf, signed_denials_per_s), .set_offset = offsetof(struct gtm_dns_conf, has_signed_denials), .has_range = true, .min = 10, .max = 1e6, .initial = "5000/s",
	  .help = "how many denials a worker signs for those who ask, in zones with `denial: minimal` or `compact`, some 30 us each. Who asks for more over UDP is told to come over TCP, where there are as many again, and then SERVFAIL" },
	CONF_SECTION_OPTIONAL(struct gtm_dns_conf, response_limit, &response_limit_section, "how many answers alike one network gets; without it, all"),
	CONF_SECTION_OPTIONAL(struct gtm_dns_conf, dnstap, &dnstap_section, "who listens to queries and answers"),
	CONF_SECTION_OPTIONAL(struct gtm_dns_conf, query_log, &query_log_section, "queries in the log; without it, none"),
	CONF_STRING  (struct gtm_dns_conf, nsid,     CONF_OPTIONAL, CONF_NO_INITIAL, "what names this server to who asks with `dig +nsid` (RFC 5001); without it, nothing does"),
	CONF_STRING  (struct gtm_dns_conf, identity, CONF_OPTIONAL, CONF_NO_INITIAL, "the answer to `id.server` and `hostname.bind`, TXT in class CH (RFC 4892); without it they are refused"),
	CONF_STRING  (struct gtm_dns_conf, version,  CONF_OPTIONAL, CONF_NO_INITIAL, "the answer to `version.server` and `version.bind`; without it they are refused"),
	CONF_PATH    (struct gtm_dns_conf, cookie_secrets, CONF_OPTIONAL, CONF_NO_INITIAL, "a file, the same on all servers of a name, with up to 4 secrets for DNS cookies (RFC 9018): 32 hexadecimal digits a line, the first in use; without it, the GTMs of the cluster share secrets by themselves, and change them once a day"),
	CONF_LIST    (struct gtm_dns_conf, keys, n_keys, &key_section, CONF_OPTIONAL, "secrets shared with other name servers"),
	CONF_LIST_OF (struct gtm_dns_conf, ds_resolvers, n_ds_resolvers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "resolvers, port 53, that are asked whether a parent zone has the DS that a new key of `dnssec.policy` waits for; the change goes on when all say so. Without them, `meridianctl dnssec ds-seen` does"),
	CONF_LIST_OF (struct gtm_dns_conf, notify_source, n_notify_source, CONF_TYPE_IP, CONF_OPTIONAL, "the source address of NOTIFY messages, for IPv4 and for IPv6; default: an address of `listen`. `0.0.0.0` and `::` leave the choice to the kernel"),
	CONF_LIST    (struct gtm_dns_conf, zones, n_zones, &zone_section, CONF_REQUIRED, "what we answer for"),
	CONF_END
};
static const struct conf_section dns_section = {
	.name = "dns", .struct_size = sizeof(struct gtm_dns_conf), .keys = dns_keys,
	.help = "The name server.",
};

static const struct conf_key location_keys[] = {
	CONF_REAL(struct node_location, latitude,  CONF_REQUIRED,  -90,  90, CONF_NO_INITIAL, "degrees north"),
	CONF_REAL(struct node_location, longitude, CONF_REQUIRED, -180, 180, CONF_NO_INITIAL, "degrees east"),
	CONF_END
};
static const struct conf_section location_section = {
	.name = "regions[].location", .struct_size = sizeof(struct node_location), .keys = location_keys,
	.help = "Where the region is: clients are sent to the nearest by great circle.",
};

static const struct conf_key region_keys[] = {
	CONF_STRING (struct gtm_region_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "as its edges' certificates call it"),
	CONF_SECTION_OPTIONAL(struct gtm_region_conf, location, &location_section, "where it is; without it, it is ranked last"),
	CONF_LIST_OF(struct gtm_region_conf, addresses, n_addresses, CONF_TYPE_PREFIX, CONF_OPTIONAL, "what its edges may claim; no other address of theirs is ever answered"),
	CONF_LIST_OF(struct gtm_region_conf, static_addresses, n_static_addresses, CONF_TYPE_IP, CONF_OPTIONAL, "servers that are not in the cluster; each is answered unless it fails its probe"),
	CONF_END
};
static const struct conf_section region_section = {
	.name = "regions[]", .struct_size = sizeof(struct gtm_region_conf), .keys = region_keys,
	.help = "A region. The order of the list is the last fallback when nothing is known of a client's place.",
};

static const struct conf_key fallback_keys[] = {
	{ .name = "", .type = CONF_TYPE_LIST, .offset = offsetof(struct gtm_fallback_conf, addresses), .n_offset = offsetof(struct gtm_fallback_conf, n_addresses),
	  .item = CONF_TYPE_IP, .required = true, .help = "addresses to answer with" },
	CONF_END
};
static const struct conf_section fallback_section = {
	.name = "fallback", .struct_size = sizeof(struct gtm_fallback_conf), .keys = fallback_keys,
	.key_offset = offsetof(struct gtm_fallback_conf, name),
	.help = "What a steered name answers before any edge has named its service. Without it: SERVFAIL with an extended error.",
};

static const struct conf_key gtm_keys[] = {
	CONF_SECTION(struct gtm_conf, node, &node_section, CONF_REQUIRED, "who this node is"),
	{ .name = "cluster", .type = CONF_TYPE_SECTION, .offset = offsetof(struct gtm_conf, cluster.conf), .section = &cluster_section,
	  .set_offset = offsetof(struct gtm_conf, cluster.set), .help = "the cluster whose edges are steered to; without it only static addresses are" },
	CONF_SECTION(struct gtm_conf, drills, &drills_section, CONF_OPTIONAL, "whether it takes part in drills"),
	CONF_SECTION_OPTIONAL(struct gtm_conf, admin, &admin_section, "the operator's port"),
	CONF_SECTION(struct gtm_conf, log,       &log_section,       CONF_OPTIONAL, "where the program says what it does"),
	CONF_SECTION(struct gtm_conf, process,   &process_section,   CONF_OPTIONAL, "the process itself"),
	CONF_SECTION(struct gtm_conf, dns,       &dns_section,       CONF_REQUIRED, "the name server"),
	CONF_LIST   (struct gtm_conf, regions,   n_regions, &region_section, CONF_OPTIONAL, "the regions"),
	CONF_MAP    (struct gtm_conf, fallback,  n_fallback, &fallback_section, "steered names and what they answer before anything is known"),
	CONF_SECTION(struct gtm_conf, geography, &geography_section, CONF_OPTIONAL, "where clients are"),
	CONF_SECTION(struct gtm_conf, steering,  &steer_rules_section, CONF_OPTIONAL, "how regions are chosen"),
	CONF_PATH   (struct gtm_conf, state_folder, CONF_OPTIONAL, CONF_NO_INITIAL, "a folder for what shall outlast a restart: the signatures of zones that are signed here, so that they are not all made anew; overrides and measured latency, which are in `cluster.identity` without it"),
	CONF_END
};
const struct conf_section gtm_section = {
	.name = "meridian-gtm", .struct_size = sizeof(struct gtm_conf), .keys = gtm_keys,
	.aliases = CONF_ALIASES({ "state_folder", "state_directory" }),
	.help = "The configuration file of meridian-gtm.",
};
/* clang-format on */

/* ---- checks -------------------------------------------------------------------------------- */

/* The wire form of a name in the file, or a fault at its place. */
static struct span check_name(struct conf *conf, const char *const *name, uint8_t *wire)
{
	size_t len = *name ? zone_name_from_text(*name, wire) : 0;

	if (*name && len == 0)
		conf_fault(conf, name, "expected a domain name, found \"%s\"", *name);
	return span_of(wire, len);
}

/* An invalid name stays as it is, for the message. */
static void normalize_name(struct conf *conf, const char **name)
{
	uint8_t wire[ZONE_MAX_NAME];
	size_t len = *name ? zone_name_from_text(*name, wire) : 0;
	char *text = len > 1 ? conf_alloc(conf, len) : NULL;

	if (!text)
		return;
	zone_name_to_text(span_of(wire, len), text, len);
	text[len - 2] = '\0';
	*name = text;
}

/* Codes of countries and continents. Other text stays as it is, for the message. */
static void capitalize_codes(struct conf *conf, const char **codes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		char *code = codes[i] && strlen(codes[i]) == 2 ? conf_alloc(conf, 3) : NULL;

		for (size_t k = 0; code && k < 3; k++)
			code[k] = (char)toupper((uint8_t)codes[i][k]);
		codes[i] = code ? code : codes[i];
	}
}

static void normalize_zone(struct conf *conf, const struct gtm_zone_conf *zone)
{
	for (size_t i = 0; i < zone->n_steer; i++) {
		normalize_name(conf, &zone->steer[i].name);
		normalize_name(conf, &zone->steer[i].probe.host);
		for (size_t k = 0; k < zone->steer[i].n_overrides; k++) {
			const struct gtm_override_conf *override = &zone->steer[i].overrides[k];

			capitalize_codes(conf, override->countries, override->n_countries);
			capitalize_codes(conf, override->continents, override->n_continents);
		}
	}
	for (size_t i = 0; i < zone->n_secondaries; i++)
		normalize_name(conf, &zone->secondaries[i].key);
	for (size_t i = 0; i < zone->n_primaries; i++)
		normalize_name(conf, &zone->primaries[i].key);
	for (size_t i = 0; i < zone->n_acme; i++) {
		for (size_t k = 0; k < zone->acme[i].n_hosts; k++)
			normalize_name(conf, &zone->acme[i].hosts[k]);
	}
}

static void normalize_names(struct conf *conf, const struct gtm_conf *gtm)
{
	for (size_t i = 0; i < gtm->dns.n_zones; i++)
		normalize_zone(conf, &gtm->dns.zones[i]);
	for (size_t i = 0; i < gtm->dns.n_keys; i++)
		normalize_name(conf, &gtm->dns.keys[i].name);
	for (size_t i = 0; i < gtm->n_fallback; i++)
		normalize_name(conf, &gtm->fallback[i].name);
}

const struct gtm_fallback_conf *gtm_fallback_of(const struct gtm_conf *gtm, const char *name)
{
	for (size_t i = 0; i < gtm->n_fallback; i++) {
		if (gtm->fallback[i].name && strcasecmp(gtm->fallback[i].name, name) == 0)
			return &gtm->fallback[i];
	}
	return NULL;
}

/* A key needs the time to be known, to sign, and to be forgotten. */
static void check_lifetimes(struct conf *conf, const struct gtm_dnssec_conf *dnssec)
{
	int64_t least_ms =
		2 * (MAX(dnssec->dnskey_ttl_ms, dnssec->max_zone_ttl_ms) + dnssec->propagation_ms);
	const int64_t *lifetimes_ms[] = { &dnssec->ksk_lifetime_ms, &dnssec->zsk_lifetime_ms };

	for (size_t i = 0; dnssec->set && i < ARRAY_LEN(lifetimes_ms); i++) {
		if (*lifetimes_ms[i] && *lifetimes_ms[i] < least_ms)
			conf_fault(conf, lifetimes_ms[i],
				   "expected at least %lld s, twice the longest TTL and "
				   "`propagation_delay`",
				   (long long)(least_ms / S));
	}
}

/* By the user that we become: new keys are made while the zone is served. */
static void check_key_folder(struct conf *conf, const struct gtm_conf *gtm,
			     const struct gtm_dnssec_conf *dnssec)
{
	struct rights_user user;
	struct stat folder;

	if (!dnssec->keys || dnssec->policy == GTM_POLICY_FILES ||
	    rights_user_find(gtm->process.user, &user) < 0 || user.uid == 0 ||
	    stat(dnssec->keys, &folder) < 0)
		return;
	if (!(folder.st_uid == user.uid && folder.st_mode & S_IWUSR) &&
	    !(folder.st_gid == user.gid && folder.st_mode & S_IWGRP))
		conf_warn(conf, &dnssec->keys,
			  "%s: with a `policy` new keys are written here, and %s may not: chown "
			  "the folder, chmod 750",
			  dnssec->keys, gtm->process.user ? gtm->process.user : "our user");
}

/* False: the name is missing, invalid or outside the zone. */
static bool check_steered_name(struct conf *conf, const struct gtm_conf *gtm,
			       const struct gtm_zone_conf *zone, struct span apex,
			       const char *const *text)
{
	uint8_t wire[ZONE_MAX_NAME];
	struct span name = check_name(conf, text, wire);

	if (!name.len)
		return false;
	if (apex.len && !wire_is_below(name, apex)) {
		conf_fault(conf, text,
			   "\"%s\" is not in the zone \"%s\": write the full name, such as "
			   "\"%.*s.%s\"",
			   *text, zone->name, (int)strcspn(*text, "."), *text, zone->name);
		return false;
	}
	if (zone->n_secondaries && !gtm_fallback_of(gtm, *text))
		conf_warn(conf, text,
			  "\"%s\" has no address at the zone's secondaries: there it has "
			  "that of `fallback`, which does not name it",
			  *text);
	return true;
}

/* False: one of its steered names is invalid. */
static bool check_zone(struct conf *conf, const struct gtm_conf *gtm, size_t i)
{
	const struct gtm_zone_conf *zone = &gtm->dns.zones[i];
	uint8_t apex_wire[ZONE_MAX_NAME];
	bool has_valid_names = true;
	struct span apex = check_name(conf, &zone->name, apex_wire);

	check_lifetimes(conf, &zone->dnssec);
	check_key_folder(conf, gtm, &zone->dnssec);
	for (size_t k = 0; k < zone->n_steer; k++)
		has_valid_names &= check_steered_name(conf, gtm, zone, apex, &zone->steer[k].name);
	if (zone->dnssec.denial >= GTM_DENIAL_MINIMAL && zone->n_secondaries)
		conf_fault(
			conf, &zone->dnssec.denial,
			"a zone with `secondaries` denies by `nsec` or `nsec3`: they have no key "
			"to sign anything when somebody asks");
	if (zone->n_primaries && (zone->n_steer || zone->dnssec.set))
		conf_fault(
			conf, &zone->name,
			"a zone from `primaries` is served as it is: not signed, nothing steered");
	if (zone->n_steer > 0 && gtm->n_regions == 0)
		conf_fault(conf, &zone->name, "names are steered, but there are no `regions`");
	return has_valid_names;
}

static void check_regions(struct conf *conf, const struct gtm_conf *gtm)
{
	if (gtm->n_regions > STEER_MAX_REGIONS)
		conf_fault(conf, &gtm->regions, "expected at most %d regions, found %zu",
			   STEER_MAX_REGIONS, gtm->n_regions);
	for (size_t i = 0; i < gtm->n_regions; i++) {
		const struct gtm_region_conf *region = &gtm->regions[i];
		for (size_t k = 0; region->name && k < i; k++) {
			if (gtm->regions[k].name && strcmp(gtm->regions[k].name, region->name) == 0)
				conf_fault(conf, &region->name, "region \"%s\" is there twice",
					   region->name);
		}
		if (region->n_addresses == 0 && region->n_static_addresses == 0)
			conf_fault(conf, region,
				   "expected `addresses` that its edges may claim, or "
				   "`static_addresses`");
	}
}

/* `by_first_label`: a steered name was reported as invalid, and `name` may be what it should be. */
static bool is_steered(const struct gtm_conf *gtm, const char *name, bool by_first_label)
{
	size_t len = by_first_label ? strcspn(name, ".") : SIZE_MAX;

	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++) {
			const char *steered = gtm->dns.zones[i].steer[k].name;
			if (steered && strncasecmp(steered, name, len) == 0)
				return true;
		}
	}
	return false;
}

/* `place`: the list in the configuration. */
static void check_address_count(struct conf *conf, struct addr *const *place, size_t n, size_t max)
{
	size_t n_v4 = 0;

	for (size_t i = 0; i < n; i++)
		n_v4 += addr_ip(&(*place)[i]).len == 4;
	if (MAX(n_v4, n - n_v4) > max)
		conf_warn(conf, place,
			  "%zu addresses of one family exceed the limit of %zu, and the others are "
			  "never answered: remove some",
			  MAX(n_v4, n - n_v4), max);
}

static void check_listeners(struct conf *conf, const struct addr *listen, size_t n)
{
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < n; i++) {
		if (listen[i].any.sa_family == AF_UNIX)
			conf_fault(conf, &listen[i],
				   "DNS cannot be served on the Unix socket %s: give an IP address "
				   "and a port, such as 127.0.0.1:53",
				   addr_text(&listen[i], text));
	}
}

void gtm_conf_check(struct conf *conf, const struct gtm_conf *gtm)
{
	bool has_valid_names = true;

	normalize_names(conf, gtm);
	node_section_check(conf, &gtm->node);
	if (gtm->cluster.set) {
		cluster_section_check(conf, &gtm->cluster.conf);
		cluster_credentials_check(conf, &gtm->node, &gtm->cluster.conf, ROLE_GTM);
	}
	check_listeners(conf, gtm->dns.listen, gtm->dns.n_listen);
	drills_section_check(conf, &gtm->drills, gtm->cluster.set);
	log_section_check(conf, &gtm->log);
	admin_section_check(conf, &gtm->admin);
	secret_file_check(conf, gtm->dns.tls.key ? &gtm->dns.tls.key : &gtm->dns.tls.certificate);
	process_section_check(conf, &gtm->process);
	if (gtm->dns.query_log.set && gtm->log.level < LOG_LEVEL_INFO)
		conf_fault(conf, &gtm->dns.query_log,
			   "the log has no queries while `log.level` is not info");
	for (size_t i = 0; i < gtm->dns.n_zones; i++)
		has_valid_names &= check_zone(conf, gtm, i);
	check_regions(conf, gtm);
	steer_rules_check(conf, &gtm->steering);
	probe_conf_check(conf, gtm);
	for (size_t i = 0; i < gtm->n_regions; i++)
		check_address_count(conf, &gtm->regions[i].static_addresses,
				    gtm->regions[i].n_static_addresses, STEER_MAX_EDGES);
	for (size_t i = 0; i < gtm->n_fallback; i++) {
		check_address_count(conf, &gtm->fallback[i].addresses, gtm->fallback[i].n_addresses,
				    STEER_MAX_ANSWERS);
		if (gtm->fallback[i].name &&
		    !is_steered(gtm, gtm->fallback[i].name, !has_valid_names))
			conf_fault(conf, &gtm->fallback[i].addresses,
				   "\"%s\" is not a steered name", gtm->fallback[i].name);
	}
}
