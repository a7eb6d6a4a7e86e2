/* SPDX-License-Identifier: Apache-2.0
 *
 * address_test: only a status counts against an edge. A firewall may block this GTM, and whether
 * clients reach the edge is known from the regular probes.
 */
#include "gtm/predict/address_test.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/net/peer_cert.h"
#include "daemon/probe/tcp_probe.h"
#include "gtm/predict/probe_changes.h"
#include "gtm/steer/table_rows.h"

enum { TURN_MS = 100, EDGE_TIMEOUT_MS = 2000, MAX_TIMEOUT_MS = 5000 };

struct test_result {
	bool is_done;
	struct http_probe_result probe;
};

int address_test_init(struct address_test *test)
{
	const struct tls_client_conf any_ca = { .insecure = true };
	char error[256];
	int r = loop_new("addresses", &test->loop) ?: tls_client_new(&any_ca, &test->tls, error);

	return err_pass(r < 0 ? r : http_client_new(test->loop, &test->client));
}

void address_test_fini(struct address_test *test)
{
	http_client_free(test->client);
	loop_free(test->loop);
	tls_unref(test->tls);
}

static bool test_has_time(const struct address_test *test)
{
	return !*test->is_stopping && mono_before(mono_read(), test->ends_at);
}

static void await_test(const struct address_test *test, const struct test_result *result,
		       int64_t ms)
{
	mono_t deadline = mono_add_ms(mono_read(), ms);

	while (!result->is_done && test_has_time(test) && mono_before(mono_read(), deadline) &&
	       loop_turn(test->loop, TURN_MS) == 0)
		continue;
}

static void on_http_tested(const struct http_probe_result *result, void *arg)
{
	*(struct test_result *)arg = (struct test_result){ true, *result };
}

static void on_tcp_tested(int outcome, void *arg)
{
	struct test_result *result = arg;

	result->is_done = true;
	if (outcome < 0 || outcome == REACH_NO_ROUTE)
		return;
	result->probe.outcome = outcome == REACH_OK ? PROBE_PASSED : PROBE_FAILED;
	snprintf(result->probe.reason, sizeof(result->probe.reason), "%s",
		 reach_outcome_text((enum reach_outcome)outcome));
}

static struct http_probe_result run_test(const struct address_test *test,
					 const struct reach_check *check,
					 struct probe_target *target, const char *service_header)
{
	const struct probe_sender sender = { test->client, probe_proof_secret(test->view),
					     service_header };
	struct test_result result = { .probe.outcome = PROBE_INCONCLUSIVE };
	struct tcp_probe tcp = { .has_socket = false };
	struct http_probe *http = NULL;

	if (!test_has_time(test))
		return result.probe;
	addr_set_port(&target->addresses[0], check->port);
	if (!check->http)
		tcp_probe_start(&tcp, test->loop, &target->addresses[0], check->timeout_ms,
				on_tcp_tested, &result);
	else if (http_probe_new(&sender, check->http, target, on_http_tested, &result, &http) < 0)
		return result.probe;
	await_test(test, &result, MAX_TIMEOUT_MS);
	http_probe_free(http);
	tcp_probe_stop(&tcp);
	return result.probe;
}

static void on_port_tested(struct conn *conn, void *arg)
{
	(void)conn;
	((struct test_result *)arg)->is_done = true;
}

/* A guard may reset a connection, and a firewall may refuse one to a port that `is_open`. */
static enum probe_outcome test_port(const struct address_test *test, const struct addr *addr,
				    uint16_t port, bool tls, bool is_open)
{
	static const struct conn_events events = { .on_open = on_port_tested,
						   .on_failed = on_port_tested };
	struct test_result result = { .is_done = false };
	struct conn_target target = { *addr, tls ? test->tls : NULL,
				      .server_name = tls ? test->host : NULL };
	struct conn *conn;

	addr_set_port(&target.addr, port);
	if (!test_has_time(test) || conn_connect(test->loop, &target, &events, &result, &conn) < 0)
		return PROBE_INCONCLUSIVE;
	await_test(test, &result, EDGE_TIMEOUT_MS);
	enum conn_cause cause = conn_failure_cause(conn);
	enum probe_outcome outcome = PROBE_INCONCLUSIVE;

	if (result.is_done && !conn_reason(conn)[0])
		outcome = tls && peer_cert_check(conn, test->host) != PEER_CERT_VALID
				  ? PROBE_FAILED
				  : PROBE_PASSED;
	else if (result.is_done &&
		 (conn_is_established(conn) ? cause != CONN_CAUSE_RESET
					    : !is_open && cause == CONN_CAUSE_REFUSED))
		outcome = PROBE_FAILED;
	conn_reset(conn);
	return outcome;
}

/* The edges' first port with the `offer`; 0: none. */
static uint16_t offered_port(const struct view *view, unsigned offer)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		for (size_t k = 0; k < view->members[i].ports.n; k++) {
			if (view->members[i].ports.offer.ports[k] & offer)
				return view->members[i].ports.at[k].port;
		}
	}
	return 0;
}

bool address_test_loses_port(struct address_test *test, const struct addr *addr, bool is_edge)
{
	char ip[IP_TEXT_MAX];

	for (int https = 0; https < 2 && addr->len && test->old.len; https++) {
		uint16_t offered = offered_port(test->view, https ? OFFER_TLS : OFFER_CLEARTEXT);
		uint16_t port = offered ?: https ? 443 : 80;
		bool tls = https && !test->may_lack_host && probe_host_ok(test->host);

		if (test_port(test, addr, port, tls, is_edge && offered) != PROBE_FAILED ||
		    test_port(test, &test->old, port, tls, false) != PROBE_PASSED)
			continue;
		snprintf(test->failure, sizeof(test->failure), "%s, whose port %u is closed%s",
			 addr_ip_text(addr, ip), (unsigned)port,
			 tls ? " or has no valid certificate for the name" : "");
		return true;
	}
	return false;
}

/* HTTPS goes first, because the cleartext port often only redirects. A port whose certificate lacks
 * the host may answer 421 too, so that status counts only if no port serves the host. */
static bool edge_fails_test(struct address_test *test, const struct view_member *edge,
			    const char *service, const struct addr *addr)
{
	static const char *const statuses[] = { "200-420", "422-499" };
	const struct public_ports *ports = &edge->ports;
	struct probe_target target = { edge->region, { *addr }, 1 };
	char header[PROBE_MAX_HOST_BYTES], ip[IP_TEXT_MAX];
	bool fails = false;

	snprintf(header, sizeof(header), PROBE_SERVICE_HEADER ": %s", service);
	for (size_t i = 0; i < 2 * (size_t)ports->n && probe_host_ok(test->host); i++) {
		size_t at = i < ports->n ? i : i - ports->n;
		const struct probe_request request = { .host = test->host,
						       .path = "/",
						       .port = ports->at[at].port,
						       .tls = i < ports->n,
						       .statuses = statuses,
						       .n_statuses = ARRAY_LEN(statuses),
						       .timeout_ms = EDGE_TIMEOUT_MS };

		if (!(ports->offer.ports[at] & (request.tls ? OFFER_TLS : OFFER_CLEARTEXT)))
			continue;
		struct http_probe_result result =
			run_test(test, &(struct reach_check){ .http = &request }, &target, header);
		bool lacks_host = result.status == 421;

		if (result.outcome == PROBE_PASSED || reach_is_timeout(result.detail))
			return false;
		if (result.detail != REACH_BAD_STATUS)
			continue;
		snprintf(test->failure, sizeof(test->failure), "%s (%.64s), %s %.64s",
			 addr_ip_text(addr, ip), edge->name,
			 lacks_host ? "where the name is not in `hosts` of service"
				    : "which answers GET / with",
			 lacks_host ? service : result.reason);
		if (!lacks_host)
			return true;
		fails = !test->may_lack_host;
	}
	return fails;
}

/* A host name passes if one of its addresses does. */
static bool subject_fails_test(struct address_test *test, const struct probe_plan *plan,
			       const struct probe_subject *subject)
{
	char ip[IP_TEXT_MAX];
	size_t k = 0;

	for (; k < PROBE_MAX_ADDRESSES; k++) {
		const struct addr *addr =
			subject->endpoints
				? endpoints_probed_address(subject->endpoints, plan->targets,
							   subject->index, k)
			: k == 0 ? subject->addr
				 : NULL;
		if (!addr || !addr->len)
			break;
		struct probe_target target = { subject->region->name, { *addr }, 1 };
		struct http_probe_result result = run_test(test, subject->check, &target, NULL);

		if (result.outcome != (subject->check->is_inverted ? PROBE_PASSED : PROBE_FAILED))
			return false;
		snprintf(test->failure, sizeof(test->failure),
			 "%.80s, which fails its probe (%.120s)",
			 subject->host ? subject->host->text : addr_ip_text(subject->addr, ip),
			 subject->check->is_inverted ? reach_outcome_text(REACH_INVERTED)
						     : result.reason);
	}
	return k > 0;
}

bool address_test_fails(struct address_test *test, const struct probe_plan *plan,
			const char *service, const struct steer_edge *edge)
{
	const struct planned_service *planned;
	struct probe_subject subject;

	for (size_t i = 0; test->view && i < test->view->n_members; i++) {
		const struct view_member *member = &test->view->members[i];

		if (hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES), 0) == edge->id_hash)
			return edge_fails_test(test, member, service, &edge->addr) ||
			       address_test_loses_port(test, &edge->addr, true);
	}
	TABLE_FIND(plan->services, span_str(service), planned);
	for (size_t k = 0; planned && k < plan->request.n_regions; k++) {
		for (size_t i = 0; probe_subject_at(plan, planned, k, i, &subject); i++) {
			if (subject.check &&
			    (subject.host ? strcmp(subject.host->text, edge->name) == 0
					  : subject.addr && addr_ip_eq(subject.addr, &edge->addr)))
				return subject_fails_test(test, plan, &subject);
		}
	}
	return address_test_loses_port(test, &edge->addr, false);
}
