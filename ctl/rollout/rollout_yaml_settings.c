/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_yaml_settings: the key table of rollout.yaml, and its checks.
 */
#include "ctl/rollout/rollout_yaml_settings.h"

#include "cluster/rollout/revision_signature.h"
#include "core/base/error.h"

static const char settings_name[] = "rollout.yaml";

/* clang-format off */
static const struct conf_key pointer_keys[] = {
	CONF_LIST_OF(struct pointer_conf, endpoints, n_endpoints, CONF_TYPE_STRING, CONF_REQUIRED, "Lists 1 to 16 client URLs of etcd, such as `https://etcd-1.example.net:2379`. They are tried in order."),
	CONF_STRING(struct pointer_conf, key, CONF_OPTIONAL, POINTER_DEFAULT_KEY, "Names the key that holds the revision pointer, in at most 512 bytes. Each cluster needs its own key."),
	CONF_PATH(struct pointer_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "Names a PEM file with the CA certificates that verify etcd. The default is the system's CAs."),
	CONF_PATH(struct pointer_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "Names a PEM file with the client certificate (mTLS)."),
	CONF_PATH(struct pointer_conf, client_key, CONF_OPTIONAL, CONF_NO_INITIAL, "Names the private key of the client certificate. Use an absolute path outside the configuration directory."),
	CONF_END,
};
static const struct conf_section pointer_section = {
	.name = "etcd", .struct_size = sizeof(struct pointer_conf), .keys = pointer_keys,
	.help = "Prevents two operators or pipelines from starting conflicting rollouts, even on different sides of a network partition. One etcd key, the revision pointer, names the latest configuration revision. meridianctl updates that key by compare-and-swap before it starts a rollout, so only one of several concurrent attempts succeeds.",
};

static const struct conf_key settings_keys[] = {
	CONF_DURATION(struct rollout_settings, "wait", wait_ms, 0, ROLLOUT_MAX_WAIT_MS, "30s", "Sets how long each stage is observed before the next one starts."),
	CONF_DURATION(struct rollout_settings, "timeout", timeout_ms, 1e3, ROLLOUT_MAX_WAIT_MS, "2m", "Sets how long a member may take to fetch, check or load the revision."),
	{ .name = "tolerance", .type = CONF_TYPE_REAL, CONF_AT(struct rollout_settings, tolerance), .has_range = true, .min = 0, .max = 100, .initial = "1", .suffix = "%", .help = "Sets by how many percentage points a stage's error ratio may rise before the rollout is rolled back. It is rounded to 0.1." },
	CONF_STRING(struct rollout_settings, canary, CONF_OPTIONAL, CONF_NO_INITIAL, "Names the edge that changes first. The default is the busiest edge that the revision changes."),
	CONF_SECTION_OPTIONAL(struct rollout_settings, etcd, &pointer_section, "Uses etcd to prevent conflicting rollouts by several operators or pipelines."),
	CONF_END,
};
const struct conf_section rollout_settings_section = {
	.name = "rollout.yaml", .struct_size = sizeof(struct rollout_settings), .keys = settings_keys,
	.help = "The optional file rollout.yaml holds the settings of a staged rollout. Put it beside edge.yaml and gtm.yaml, in the directory that you pass to `meridianctl rollout apply`.",
};
/* clang-format on */

bool pointer_endpoint_ok(const char *url)
{
	return (span_starts(span_str(url), SPAN_LIT("http://")) ||
		span_starts(span_str(url), SPAN_LIT("https://"))) &&
	       !strpbrk(url, " @?#,") && strstr(url, "://")[3];
}

static void check_pointer_conf(struct conf *conf, const struct pointer_conf *etcd)
{
	if (etcd->n_endpoints == 0 || etcd->n_endpoints > POINTER_MAX_ENDPOINTS)
		conf_error(conf, &etcd->endpoints, "expected 1 to %d URLs", POINTER_MAX_ENDPOINTS);
	for (size_t i = 0; i < etcd->n_endpoints; i++) {
		if (!pointer_endpoint_ok(etcd->endpoints[i]))
			conf_error(conf, &etcd->endpoints[i],
				   "expected a URL such as https://etcd-1.example.net:2379");
		else if ((etcd->ca || etcd->certificate) &&
			 !span_starts(span_str(etcd->endpoints[i]), SPAN_LIT("https://")))
			conf_error(conf, &etcd->endpoints[i],
				   "`ca` and `certificate` need an https:// URL");
	}
	if (!etcd->key[0] || strlen(etcd->key) > POINTER_KEY_MAX_BYTES)
		conf_error(conf, &etcd->key, "expected 1 to %d bytes", POINTER_KEY_MAX_BYTES);
	if (etcd->client_key && !etcd->certificate)
		conf_error(conf, &etcd->client_key, "`client_key` needs `certificate`");
}

void rollout_settings_check(struct conf *conf, const struct rollout_settings *settings)
{
	if (conf_n_errors(conf) > 0)
		return;
	if (settings->canary && !certificate_name_ok(span_str(settings->canary)))
		conf_error(conf, &settings->canary, "expected the name of an edge");
	if (settings->etcd.set)
		check_pointer_conf(conf, &settings->etcd);
}

/* `path` NULL: the defaults. */
static int read_settings_at(struct ctl *ctl, const char *path, struct settings_file *file)
{
	void *root;
	int r = path ? conf_read_file(path, &rollout_settings_section, &file->conf, &root)
		     : conf_read_text(SPAN_LIT("{}"), settings_name, &rollout_settings_section,
				      &file->conf, &root);

	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	file->settings = root;
	rollout_settings_check(file->conf, file->settings);
	conf_print_warnings(file->conf, &ctl->err);
	if (conf_n_errors(file->conf) == 0)
		return COMMAND_OK;
	conf_print_errors(file->conf, &ctl->err);
	return COMMAND_CONFIG;
}

int settings_file_read_dir(struct ctl *ctl, const char *dir, struct settings_file *file)
{
	char path[SMALL_FILE_PATH_MAX];

	if (small_file_path(dir, settings_name, path) < 0)
		return command_fail(ctl, COMMAND_USAGE, "the directory's path is too long");
	return read_settings_at(ctl, access(path, F_OK) == 0 ? path : NULL, file);
}

int settings_file_read_bundle(struct ctl *ctl, const struct bundle *bundle,
			      struct settings_file *file)
{
	if (!bundle_find(bundle, settings_name))
		return read_settings_at(ctl, NULL, file);
	int r = temp_tree_create(&file->tree);
	for (size_t i = 0; r == 0 && i < bundle->n_files; i++)
		r = temp_tree_add(&file->tree, ".", &bundle->files[i]);
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot unpack the bundle to read its %s: %s; check TMPDIR",
				    settings_name, err_text(r));
	return settings_file_read_dir(ctl, file->tree.dir, file);
}

void settings_file_fini(struct settings_file *file)
{
	conf_free(TAKE(file->conf));
	file->settings = NULL;
	temp_tree_remove(&file->tree);
}
