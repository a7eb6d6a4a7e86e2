/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_cluster: a cluster is made and a member admitted, from the command line.
 */
#include "cluster/identity/issuer_key.h"
#include "core/base/json_base64.h"
#include "tests/unit/cluster/fixture.h"
#include "tests/unit/ctl/cmd/fixture.h"

static void cluster_is_made_and_member_admitted(void **state)
{
	char *folder = fixture_folder();
	char line[1024], reterr[IDENTITY_ERROR_MAX];
	struct keyring keyring;
	struct identity *identity;

	(void)state;
	snprintf(line, sizeof(line), "cluster init %s/keys", folder);
	EXPECT(line, COMMAND_OK, "cluster.key ", "cluster.keys");
	EXPECT(line, COMMAND_FAILED, "cluster.key: ");
	snprintf(line, sizeof(line),
		 "cluster admit %s/keys --name a --region r --role edge,gtm --out %s/deep/er/a "
		 "--days 30",
		 folder, folder);
	EXPECT(line, COMMAND_OK, "admitted as a in r for 30 days");
	assert_int_equal(keyring_load(fixture_path(folder, "keys/cluster.keys"), &keyring, reterr),
			 0);
	assert_int_equal(identity_open(fixture_path(folder, "deep/er/a"), &keyring, time(NULL),
				       &identity, reterr),
			 0);
	assert_int_equal(identity->certificate.roles, ROLE_EDGE | ROLE_GTM);
	identity_close(identity);
	fixture_folder_free(folder);
}

static void operator_and_issuer_keys_are_never_overwritten(void **state)
{
	char *dir = fixture_folder();
	char line[1024], reterr[IDENTITY_ERROR_MAX];
	struct issuer_key first, second;

	(void)state;
	assert_int_equal(setenv("USER", "Not Valid", 1), 0);
	snprintf(line, sizeof(line), "cluster init %s", dir);
	EXPECT(line, COMMAND_OK, "operator key of admin", "issuer.key", "bootstrap.token");
	snprintf(line, sizeof(line), "cluster operator %s --name ana --out %s/ana.key", dir, dir);
	EXPECT(line, COMMAND_OK, "the operator ana for 365 days", "cluster evict");
	EXPECT(line, COMMAND_FAILED, "never overwritten");
	snprintf(line, sizeof(line), "cluster operator %s --name Ana --out %s/b.key", dir, dir);
	EXPECT(line, COMMAND_FAILED, "a name is");
	assert_int_equal(issuer_key_load(dir, &first, reterr), 0);
	snprintf(line, sizeof(line), "cluster issuer %s", dir);
	EXPECT(line, COMMAND_FAILED, "--replace");
	snprintf(line, sizeof(line), "cluster issuer %s --replace --days 9", dir);
	EXPECT(line, COMMAND_OK, "is the issuer for 9 days", "The previous key");
	assert_int_equal(issuer_key_load(dir, &second, reterr), 0);
	assert_false(member_id_equal(&first.id, &second.id));
	assert_int_equal(unlink(fixture_path(dir, CA_KEY_FILE)), 0);
	snprintf(line, sizeof(line), "cluster init %s", dir);
	EXPECT(line, COMMAND_FAILED, "operator.key: the file exists");
	fixture_folder_free(dir);
}

static void member_is_evicted_by_name_or_id(void **state)
{
	char *folder = fixture_folder();
	char line[1024];

	(void)state;
	(void)fixture_authority(folder, "keys");
	fixture.answer = "{\"view\":{\"members\":["
			 "{\"name\":\"a\",\"id\":\"0000000000000001\"},"
			 "{\"name\":\"b\",\"id\":\"0000000000000002\"},"
			 "{\"name\":\"b\",\"id\":\"0000000000000003\"}]}}";
	snprintf(line, sizeof(line), "cluster evict %s/keys a", folder);
	EXPECT(line, COMMAND_OK, "a is evicted", "meridianctl keyring install");
	assert_non_null(strstr(fixture.asked, "/evictions"));
	snprintf(line, sizeof(line), "cluster evict %s/keys b", folder);
	EXPECT(line, COMMAND_FAILED, "2 members", "0000000000000002 0000000000000003");
	snprintf(line, sizeof(line), "cluster evict %s/keys 0000000000000003", folder);
	EXPECT(line, COMMAND_OK, "is evicted");
	snprintf(line, sizeof(line), "cluster evict %s/keys c", folder);
	EXPECT(line, COMMAND_FAILED, "no member 'c'");
	snprintf(line, sizeof(line), "cluster evict %s/keys 0000000000000004", folder);
	EXPECT(line, COMMAND_FAILED, "add --force");
	assert_int_equal(unlink(fixture_path(folder, "keys/issued.complete")), 0);
	EXPECT(line, COMMAND_OK, "is evicted", "no record of keys from older releases");
	EXPECT("cluster evict x", COMMAND_USAGE, "usage");
	fixture_folder_free(folder);
}

static json_t *posted_lists;

/* The GTM adopts the lists that it gets, and no other member answers. */
static void answer_only_at_the_gtm(const struct api_request *request, struct api_response *answer)
{
	if (request->method) {
		json_decref(posted_lists);
		posted_lists = json_base64_new(request->body);
	}
	json_object_set(answer->json, "lists", posted_lists);
	if (request->at)
		answer->r = -EHOSTUNREACH;
}

#define ID_OF(n) "\"000000000000000" #n "\""
#define MEMBER(name, n, role)                                                                      \
	"{\"name\":\"" name "\",\"id\":" ID_OF(n) ",\"state\":\"alive\",\"roles\":[\"" role "\"]"

static void silent_member_of_an_evicted_reporter_is_absent(void **state)
{
	char *folder = fixture_folder();
	char line[1024];

	(void)state;
	(void)fixture_authority(folder, "keys");
	fixture.amend = answer_only_at_the_gtm;
	/* clang-format off */
	fixture.answer = "{\"confirmed\":[" ID_OF(1) "],\"view\":{\"self\":" ID_OF(1) ",\"members\":["
			 MEMBER("g", 1, "gtm") "},"
			 MEMBER("reporter", 2, "edge") "},"
			 MEMBER("local", 3, "edge") ",\"told_by\":" ID_OF(2) "}]}}";
	/* clang-format on */
	snprintf(line, sizeof(line), "cluster evict %s/keys reporter", folder);
	EXPECT(line, COMMAND_OK, "Confirmed by: g\n", "not in the member list: local\n");
	fixture.amend = NULL;
	json_decref(TAKE(posted_lists));
	fixture_folder_free(folder);
}

static void wrong_words_are_named(void **state)
{
	(void)state;
	EXPECT("cluster", COMMAND_USAGE, "usage: meridianctl cluster init");
	EXPECT("cluster init", COMMAND_USAGE, "usage");
	EXPECT("cluster admit /nonexistent --name a", COMMAND_USAGE, "usage");
	EXPECT("cluster admit /nonexistent --name a --region r --role x --out /y", COMMAND_USAGE,
	       "unknown role 'x'");
	EXPECT("cluster admit /nonexistent --name a --region r --role gtm --out /y --days 0",
	       COMMAND_USAGE, "--days");
	EXPECT("cluster admit /nonexistent --name a --region r --role gtm --out /nonexistent/y",
	       COMMAND_FAILED, "/nonexistent");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cluster_is_made_and_member_admitted),
		cmocka_unit_test(operator_and_issuer_keys_are_never_overwritten),
		cmocka_unit_test(member_is_evicted_by_name_or_id),
		cmocka_unit_test(silent_member_of_an_evicted_reporter_is_absent),
		cmocka_unit_test(wrong_words_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
