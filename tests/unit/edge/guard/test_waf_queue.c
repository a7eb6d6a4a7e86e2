/* SPDX-License-Identifier: Apache-2.0
 *
 * test_waf: a request waits while another thread looks at it. Needs libmodsecurity.
 */
#include "edge/guard/waf_engine.h"
#include "tests/unit/edge/guard/visitor.h"
#include "tests/unit/skip.h"

#define RULES                                                                                      \
	"SecRule ARGS:q \"@streq bad\" \"id:1,phase:2,log,deny,status:451,msg:'bad'\"\n"           \
	"SecRule ARGS:q \"@streq away\" \"id:2,phase:1,redirect:/elsewhere\"\n"

struct scene {
	char path[64];
	const char *rules;
	struct guard_conf conf;
	struct loop *loop;
	struct mailbox mailbox;
	struct guard_worker site;
	struct visitor visitor;
};

/* False: there is no WAF here. */
static bool scene_open(struct scene *scene, int mode)
{
	*scene = (struct scene){ .rules = scene->path };
	edge_test_file(scene->path, RULES);
	scene->conf = (struct guard_conf){
		.name = "site",
		.waf = { .set = true,
			 .name = "waf",
			 .mode = mode,
			 .rules = &scene->rules,
			 .n_rules = 1,
			 .max_body_bytes = 100,
			 .max_waiting = 1 },
	};
	struct waf_engine *engine;
	struct guard_warnings warnings = { 0 };
	const void *place;
	char reterr[160];
	int r = waf_engine_new(&scene->conf.waf, &engine, &warnings, &place, reterr);
	if (r == -ENOTSUP) {
		unlink(scene->path);
		return false;
	}
	assert_int_equal(r, 0);
	waf_engine_free(engine);
	assert_int_equal(loop_new("test", &scene->loop), 0);
	assert_int_equal(mailbox_open(&scene->mailbox, scene->loop), 0);
	assert_int_equal(thread_pool_new_cpu(&scene->mailbox, &scene->site.waf_pool), 0);
	visitor_init(&scene->visitor, &scene->conf, NULL);
	scene->visitor.request.method_text = SPAN_LIT("GET");
	return true;
}

static void scene_close(struct scene *scene)
{
	visitor_fini(&scene->visitor);
	thread_pool_free(scene->site.waf_pool);
	mailbox_close(&scene->mailbox);
	loop_free(scene->loop);
	unlink(scene->path);
}

static enum guard_outcome ask(struct scene *scene, const char *target)
{
	scene->visitor.request.target = span_str(target);
	scene->visitor.n_decided = 0;
	return visitor_comes(&scene->visitor, "192.0.2.1", &scene->site);
}

static enum guard_outcome ask_and_wait(struct scene *scene, const char *target)
{
	assert_int_equal(ask(scene, target), GUARD_WAITS);
	EDGE_LOOP_UNTIL(scene->loop, scene->visitor.n_decided == 1);
	visitor_leaves(&scene->visitor);
	return scene->visitor.decided;
}

static void test_a_rule_says_how_it_refuses(void **state)
{
	struct scene scene;

	(void)state;
	if (!scene_open(&scene, WAF_BLOCK))
		SKIP_BECAUSE("libmodsecurity is not installed");
	assert_int_equal(ask_and_wait(&scene, "/?q=good"), GUARD_PASSED);
	assert_int_equal(ask_and_wait(&scene, "/?q=bad"), GUARD_REFUSED);
	assert_int_equal(scene.visitor.visit.refusal.status, 451);
	assert_string_equal(scene.visitor.visit.rejected_by->name, "site/waf");
	assert_int_equal(ask_and_wait(&scene, "/?q=away"), GUARD_REFUSED);
	assert_int_equal(scene.visitor.visit.refusal.status, 302);
	assert_true(span_eq(scene.visitor.visit.headers->value, SPAN_LIT("/elsewhere")));
	scene_close(&scene);
}

static void test_it_detects_without_refusing(void **state)
{
	struct scene scene;

	(void)state;
	if (!scene_open(&scene, WAF_DETECT))
		SKIP_BECAUSE("libmodsecurity is not installed");
	assert_int_equal(ask_and_wait(&scene, "/?q=bad"), GUARD_PASSED);
	assert_string_equal(scene.visitor.visit.rejected_by->name, "site/waf");
	scene_close(&scene);
}

static void test_a_client_may_go_meanwhile(void **state)
{
	enum guard_outcome next = GUARD_REFUSED;
	struct scene scene;

	(void)state;
	if (!scene_open(&scene, WAF_BLOCK))
		SKIP_BECAUSE("libmodsecurity is not installed");
	assert_int_equal(ask(&scene, "/?q=bad"), GUARD_WAITS);
	visitor_leaves(&scene.visitor);
	/* It counts until it is over; no other has room before. */
	EDGE_LOOP_UNTIL(scene.loop,
			next == GUARD_WAITS || (next = ask(&scene, "/?q=good")) == GUARD_WAITS);
	EDGE_LOOP_UNTIL(scene.loop, scene.visitor.n_decided == 1);
	assert_int_equal(scene.visitor.decided, GUARD_PASSED);
	scene_close(&scene);
}

static void test_who_finds_no_room_is_refused_or_passes(void **state)
{
	struct scene scene;

	(void)state;
	for (int when_busy = WAF_REFUSE; when_busy <= WAF_PASS; when_busy++) {
		if (!scene_open(&scene, WAF_BLOCK))
			SKIP_BECAUSE("libmodsecurity is not installed");
		visitor_fini(&scene.visitor);
		scene.conf.waf.when_busy = when_busy;
		visitor_init(&scene.visitor, &scene.conf, NULL);
		scene.visitor.request.method_text = SPAN_LIT("GET");
		assert_int_equal(ask(&scene, "/?q=good"), GUARD_WAITS);
		visitor_leaves(&scene.visitor);
		assert_int_equal(ask(&scene, "/?q=bad"),
				 when_busy == WAF_PASS ? GUARD_PASSED : GUARD_REFUSED);
		assert_int_equal(metric_read("meridian_edge_waf_unseen_total",
					     "guard=\"site\",rule=\"waf\""),
				 when_busy == WAF_PASS);
		if (when_busy == WAF_REFUSE)
			assert_int_equal(scene.visitor.visit.refusal.reason, REASON_GUARD_BUSY);
		scene_close(&scene);
	}
}

static void test_a_body_is_wanted_up_to_a_size(void **state)
{
	struct scene scene;
	struct http_head *request = &scene.visitor.request;

	(void)state;
	if (!scene_open(&scene, WAF_BLOCK))
		SKIP_BECAUSE("libmodsecurity is not installed");
	request->body = HTTP_BODY_STREAM;
	assert_int_equal(ask(&scene, "/?q=good"), GUARD_WANTS_BODY);
	assert_int_equal(scene.visitor.visit.max_body_bytes, 100);
	request->body = HTTP_BODY_LENGTH;
	request->has_length = true;
	request->body_length = 101;
	assert_int_equal(ask(&scene, "/?q=good"), GUARD_REFUSED);
	assert_int_equal(scene.visitor.visit.refusal.reason, REASON_CLIENT_BODY_LARGE);
	/* Its end may never come; but whoever says so may lie, and then nothing is looked at. */
	visitor_fini(&scene.visitor);
	scene.conf.waf.large_body = WAF_PASS;
	visitor_init(&scene.visitor, &scene.conf, NULL);
	request->method_text = SPAN_LIT("POST");
	request->body = HTTP_BODY_STREAM;
	assert_int_equal(ask(&scene, "/?q=good"), GUARD_WANTS_BODY);
	assert_int_equal(
		http_head_add(request, HTTP_NAME_CONTENT_TYPE, SPAN_LIT("application/grpc+proto")),
		0);
	assert_int_equal(ask_and_wait(&scene, "/?q=good"), GUARD_PASSED);
	scene_close(&scene);
}

/* Only a stored revision gets this far. */
static void test_an_invalid_rule_refuses_every_request(void **state)
{
	struct scene scene;

	(void)state;
	if (!scene_open(&scene, WAF_BLOCK))
		SKIP_BECAUSE("libmodsecurity is not installed");
	visitor_fini(&scene.visitor);
	unlink(scene.path);
	edge_test_file(scene.path, "SecRule ARGS \"@rx (bad\" \"id:1,phase:2,deny\"\n");
	visitor_init(&scene.visitor, &scene.conf, NULL);
	scene.visitor.request.method_text = SPAN_LIT("GET");
	assert_int_equal(ask_and_wait(&scene, "/?q=good"), GUARD_REFUSED);
	scene_close(&scene);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_rule_says_how_it_refuses),
		cmocka_unit_test(test_it_detects_without_refusing),
		cmocka_unit_test(test_a_client_may_go_meanwhile),
		cmocka_unit_test(test_who_finds_no_room_is_refused_or_passes),
		cmocka_unit_test(test_a_body_is_wanted_up_to_a_size),
		cmocka_unit_test(test_an_invalid_rule_refuses_every_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
