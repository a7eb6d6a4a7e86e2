/* SPDX-License-Identifier: Apache-2.0
 *
 * survey: each question has a resolver client of its own, for its one server or for the resolvers.
 */
#include "gtm/delegation/survey.h"

#include "core/base/obj.h"
#include "core/net/name_servers.h"
#include "daemon/probe/tcp_probe.h"
#include "gtm/answer/query_parse.h"
#include "gtm/xfr/dns_tcp_client.h"

enum { UDP_MS = 1500, UDP_TRIES = 2, TCP_MS = 4000, SCOPE_AT = 3 };

struct survey_entry {
	struct survey *survey;
	struct survey_question question;
	ldns_rdf *name;               /* owned; the question's */
	struct survey_answer answer;  /* owns the packet */
	struct name_servers *servers; /* owned; NULL once it has ended */
};

struct survey {
	struct survey_setup setup;
	struct loop_timer timer;
	size_t n_entries, n_open;
	struct survey_entry entries[SURVEY_MAX_QUESTIONS];
};

struct survey_answer survey_parse(struct span message)
{
	ldns_pkt *packet;

	if (ldns_wire2pkt(&packet, message.at, message.len) != LDNS_STATUS_OK)
		return (struct survey_answer){ .r = -EPROTO };
	struct span subnet = dns_exchange_option(message, OPTION_ECS, SCOPE_AT + 1);

	return (struct survey_answer){ packet,
				       .scope_bits = subnet.len ? subnet.at[SCOPE_AT] : -1 };
}

static void survey_on_reply(int r, struct dns_reply *reply, void *arg)
{
	struct survey_entry *entry = arg;
	struct survey *survey = entry->survey;

	entry->answer = r < 0 ? (struct survey_answer){ .r = r } : survey_parse(reply->message);
	name_servers_free(TAKE(entry->servers));
	if (--survey->n_open == 0)
		loop_timer_set(&survey->timer, loop_now(survey->setup.loop));
}

static bool survey_lacks_ipv6(struct addr server)
{
	if (server.any.sa_family != AF_INET6)
		return false;
	addr_set_port(&server, LDNS_PORT);
	return !host_has_route(&server);
}

static int survey_send(struct survey *survey, struct survey_entry *entry)
{
	const struct survey_question *question = &entry->question;
	CLEANUP(free_drop) char *name = ldns_rdf2str(question->name);
	char server[IP_TEXT_MAX];
	const struct resolver_conf conf = {
		.servers = question->target == SURVEY_SERVER
				   ? addr_ip_text(&question->server, server)
			   : question->target == SURVEY_RESOLVER ? survey->setup.resolvers
								 : survey->setup.ds_resolvers,
		.timeout_ms = question->is_tcp ? TCP_MS : UDP_MS,
		.tries = UDP_TRIES,
	};
	const struct name_question ask = {
		name,
		question->type,
		survey_on_reply,
		entry,
		.subnet = question->has_subnet ? SURVEY_SUBNET : (struct prefix){ .len = 0 },
		.is_tcp = question->is_tcp,
		.mode = question->target == SURVEY_SERVER ? NAME_DIRECT : NAME_UNCHECKED
	};

	if (survey_lacks_ipv6(question->server))
		return -EAFNOSUPPORT;
	int r = name ? name_servers_new(survey->setup.loop, &conf, &entry->servers) : -ENOMEM;
	if (r == 0)
		r = name_servers_query(entry->servers, &ask, NULL);
	survey->n_open += r == 0;
	return r ?: -EINPROGRESS;
}

static bool survey_is_same(const struct survey_question *a, const struct survey_question *b)
{
	return a->target == b->target && a->type == b->type && a->is_tcp == b->is_tcp &&
	       a->has_subnet == b->has_subnet &&
	       (a->target != SURVEY_SERVER || addr_ip_eq(&a->server, &b->server)) &&
	       ldns_dname_compare(a->name, b->name) == 0;
}

struct survey_answer survey_ask(struct survey *survey, const struct survey_question *question)
{
	struct survey_entry *entry = survey->entries;

	for (; entry < survey->entries + survey->n_entries; entry++) {
		if (survey_is_same(&entry->question, question))
			return entry->answer;
	}
	if (survey->n_entries == SURVEY_MAX_QUESTIONS)
		return (struct survey_answer){ .r = -E2BIG };
	*entry = (struct survey_entry){ survey, *question, .name = ldns_rdf_clone(question->name) };
	entry->question.name = entry->name;
	if (!entry->question.name)
		return (struct survey_answer){ .r = -ENOMEM };
	survey->n_entries++;
	if (!survey->setup.answer(question, &entry->answer, survey->setup.arg))
		entry->answer.r = survey_send(survey, entry);
	return entry->answer;
}

bool survey_waits(const struct survey *survey)
{
	return survey->n_open > 0;
}

static void survey_on_timer(void *arg)
{
	struct survey *survey = arg;

	survey->setup.run(survey, survey->setup.arg);
}

struct survey *survey_start(const struct survey_setup *setup)
{
	struct survey *survey = calloc(1, sizeof(*survey));

	if (!survey)
		return NULL;
	survey->setup = *setup;
	loop_timer_init(&survey->timer, setup->loop, survey_on_timer, survey);
	loop_timer_set(&survey->timer, loop_now(setup->loop));
	return survey;
}

void survey_free(struct survey *survey)
{
	if (!survey)
		return;
	loop_timer_stop(&survey->timer);
	for (size_t i = 0; i < survey->n_entries; i++) {
		name_servers_free(survey->entries[i].servers);
		ldns_rdf_deep_free(survey->entries[i].name);
		ldns_pkt_free(survey->entries[i].answer.packet);
	}
	free(survey);
}
