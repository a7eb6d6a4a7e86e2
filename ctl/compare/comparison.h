/* SPDX-License-Identifier: Apache-2.0
 *
 * comparison: `meridianctl zone compare`, which sends the same queries to another name server and
 * to a GTM. Names are text, in lower case, with a final dot. Functions that return an int return
 * enum command_exit, and print their errors.
 */
#pragma once

#include "ctl/compare/tally.h"
#include "ctl/lib/command.h"

struct comparison {
	struct ctl *ctl;
	ldns_rdf *apex;
	char *zone;
	struct dns_client servers[N_SIDES];
	json_t *gtm;     /* that field of /zones/inventory */
	json_t *clients; /* its keys are the networks from which all names are queried */
	/* By name: the entry of /zones/inventory, or only `types`. These flags are added:
	 *   served: the GTM has the name;
	 *   listed: the old server's AXFR, or --names, has it;
	 *   routed: it has a routing policy in the Route 53 export;
	 *   A, AAAA, CNAME: the set of that type's values and alias targets in the export;
	 *   guess: it probably does not exist, and is not counted;
	 *   extra: why only the GTM should have it (enum difference_kind). */
	json_t *names;
	json_t *findings;   /* a list */
	json_t *delegation; /* the report of /zones/check */
	size_t n_compared;
	bool is_transferred, has_names_file, has_listed_names, echoes_ecs, old_signs;
	_Atomic unsigned n_unanswered;
	_Atomic bool has_failed; /* out of memory, or too many names */
};

enum difference_kind {
	DIFFERENCE_NONE,
	DIFFERENCE_APEX, /* from here: expected */
	DIFFERENCE_DNSSEC,
	DIFFERENCE_HELPER,
	DIFFERENCE_EMPTY,
	DIFFERENCE_TTL,
	DIFFERENCE_OWNERSHIP,
	DIFFERENCE_ALIAS,
	DIFFERENCE_CNAME,
	DIFFERENCE_STICKY,
	DIFFERENCE_RECORDS, /* from here: differences */
	DIFFERENCE_SHARES,
	DIFFERENCE_TARGET,
	DIFFERENCE_ERROR,
	N_DIFFERENCE_KINDS,
};
enum { COMPARISON_MAX_NAMES = 1000000, COMPARISON_MAX_UNANSWERED = 32 };

/* comparison.c */
int comparison_run(struct ctl *ctl, int argc, char **argv);

/* server_pair.c: finds both addresses, and checks that they are two authoritative servers of the
 * zone. `gtm` may be NULL. */
int server_pair_open(struct comparison *run, const char *old, const char *gtm);
/* Sends a query and counts the response. Returns NULL, or a static text. Any thread. */
const char *server_pair_ask(struct comparison *run, enum tally_side side,
			    const struct dns_client_query *query, struct tally *tally);

/* name_list.c: fills `names`. */
int name_list_fetch(struct comparison *run);
int name_list_parse(struct comparison *run, const char *path, struct span text);
void name_list_complete(struct comparison *run); /* adds the names of an AXFR, and guesses */
/* Returns the borrowed entry; NULL if the name is invalid or outside the zone. */
json_t *name_list_add(struct comparison *run, const char *name);
/* The entry that the GTM answers from: the name's own, a wildcard or a delegation; or NULL. */
const json_t *name_list_match(const struct comparison *run, const char *name);

/* name_check.c: compares one name. It adds to the object `findings`, and adds the names in the old
 * server's records to the keys of `targets`. Any thread, while `names` is not changed. */
void name_check_run(struct comparison *run, const char *name, json_t *findings, json_t *targets);

/* findings.c */
struct finding {
	enum difference_kind kind;
	const char *name, *client;
	uint16_t type;
	struct tally tallies[N_SIDES];
	const char *errors[N_SIDES];
};
/* Merges findings that differ only in type or client. False: out of memory. */
bool findings_add(json_t *findings, const struct finding *finding);
int findings_report(const struct comparison *run);
