/* SPDX-License-Identifier: Apache-2.0
 *
 * host_setup: chooses a member's name, addresses and paths, and starts its daemon.
 */
#include <limits.h>
#include <netdb.h>
#include <sys/stat.h>

#include "core/admin/admin.h"
#include "core/base/error.h"
#include "ctl/join/join.h"
#include "ctl/join/yaml_edit.h"
#include "ctl/lib/spawn.h"

/* ---- reading the command line ---- */

static int read_join_permissions(struct join *join, const struct join_options *options)
{
	struct span rest = span_str(options->metrics), network;
	struct prefix prefix;

	while (options->metrics && span_cut(&rest, ',', &network)) {
		if (!prefix_parse(span_trim(network), &prefix))
			return command_fail(join->ctl, COMMAND_USAGE,
					    "--allow-metrics takes networks such as 10.0.8.0/24, "
					    "separated by commas; found '%s'",
					    options->metrics);
	}
	if (options->allow && !(join->allowed_dir = realpath(options->allow, NULL)))
		return command_fail(join->ctl, COMMAND_USAGE,
				    "--allow-directory: cannot use %s: %s", options->allow,
				    err_text(-errno));
	return COMMAND_OK;
}

static int read_join_names(struct join *join, const struct join_options *options)
{
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = '\0';
	for (char *c = host; *c; c++)
		*c = (char)(*c >= 'A' && *c <= 'Z' ? *c - 'A' + 'a' : *c);
	const char *name = options->name ? options->name : host;
	const char *region = options->region      ? options->region
			     : join->is_bootstrap ? "control"
						  : "";
	if (!certificate_name_ok(span_str(name)) ||
	    (region[0] && !certificate_name_ok(span_str(region))))
		return command_fail(join->ctl, COMMAND_USAGE,
				    "--name and --region take 1 to 63 of a-z, 0-9, '-', '_' and "
				    "'.'; found '%s' and '%s'",
				    name, region);
	snprintf(join->name, sizeof(join->name), "%.63s", name);
	snprintf(join->region, sizeof(join->region), "%.63s", region);
	return COMMAND_OK;
}

/* The source address of packets to `host`. Connecting a UDP socket sends nothing. */
static bool find_source_address(const char *host, struct addr *ret_addr)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
	struct addrinfo *found;

	if (getaddrinfo(host, "9", &hints, &found) != 0)
		return false;
	CLEANUP(fd_drop) int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	*ret_addr = (struct addr){ .len = sizeof(ret_addr->v6) };
	bool is_found = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
			getsockname(fd, &ret_addr->any, &ret_addr->len) == 0;
	freeaddrinfo(found);
	return is_found;
}

static bool address_is_local(const struct addr *addr)
{
	CLEANUP(fd_drop) int fd = socket(addr->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	return fd >= 0 && bind(fd, &addr->any, addr->len) == 0;
}

/* Sets has_moved, and takes the addresses that are not given from the earlier file, because the
 * host must start without DNS. False: the listen address is gone. */
static bool keep_local_addresses(struct join *join, const struct join_options *options)
{
	struct addr listen = join_local_address(join, "cluster", "listen"),
		    advertised = join_local_address(join, "cluster", "advertise");
	char ip[IP_TEXT_MAX];

	if (addr_is_dual_stack(&listen)) /* a member gossips in one address family */
		listen = addr_any(advertised.len ? advertised.any.sa_family : AF_INET, 0);
	join->has_moved =
		(options->listen && !addr_ip_eq(&listen, &join->listen)) ||
		(options->address &&
		 !addr_ip_eq(advertised.len ? &advertised : &listen, &join->address) &&
		 !yaml_edit_has(yaml_edit_get(buf_span(&join->old_text), "node", "addresses"),
				addr_ip_text(&join->address, ip)));
	if (!options->address)
		join->address = advertised.len ? advertised : join->listen;
	if (options->listen)
		return true;
	join->listen = listen.len ? listen : addr_any(AF_INET, 0);
	addr_set_port(&join->listen, 0);
	if (join->has_moved && listen.any.sa_family == join->address.any.sa_family &&
	    address_is_local(&join->address))
		join->listen = join->address;
	return !join->has_moved || address_is_local(&join->listen);
}

static int read_join_addresses(struct join *join, const char *gtm,
			       const struct join_options *options)
{
	char *host = join->gtm_host;
	struct addr parsed;

	if (strncmp(gtm, "cluster://", strlen("cluster://")) == 0)
		gtm += strlen("cluster://");
	bool is_bare_v6 =
		addr_parse_ip(span_str(gtm), &parsed) && strchr(gtm, ':') && gtm[0] != '[';
	snprintf(join->gtm, sizeof(join->gtm), "cluster://%s%.256s%s", is_bare_v6 ? "[" : "", gtm,
		 is_bare_v6 ? "]" : "");
	snprintf(host, sizeof(join->gtm_host), "%.*s",
		 (int)strcspn(gtm + (gtm[0] == '['), is_bare_v6 || gtm[0] == '[' ? "]" : ":"),
		 gtm + (gtm[0] == '['));
	const char *address = options->address     ? options->address
			      : join->is_bootstrap ? host
						   : NULL;
	if ((address &&
	     (!addr_parse_ip(span_str(address), &join->address) || addr_is_any(&join->address))) ||
	    (options->listen && !addr_parse_ip(span_str(options->listen), &join->listen)))
		return command_fail(
			join->ctl, COMMAND_USAGE,
			"--address, --listen and the first GTM's own address must be IP addresses");
	if (join->has_local_file && keep_local_addresses(join, options))
		return COMMAND_OK;
	if (!options->listen && address && address_is_local(&join->address))
		join->listen = join->address;
	else if (!options->listen && !find_source_address(host, &join->listen))
		return command_fail(join->ctl, COMMAND_UNREACHABLE,
				    "cannot resolve %s, or there is no route to it", host);
	if (!address)
		join->address = join->listen;
	return COMMAND_OK;
}

static int choose_join_paths(struct join *join, const char *directory)
{
	const char *role = join_role_name(join->token.role);

	if (join->given.config && !directory)
		return command_fail(join->ctl, COMMAND_USAGE,
				    "--config needs --directory; the systemd service always reads "
				    "/etc/meridian/%s.yaml",
				    role);
	join->is_packaged = !directory;
	if (!directory) {
		if (geteuid() != 0 || access("/run/systemd/system", F_OK) != 0)
			return command_fail(join->ctl, COMMAND_FAILED,
					    "setting up the service needs root and systemd; "
					    "without them, pass --directory");
		snprintf(join->state_dir, sizeof(join->state_dir), "/var/lib/meridian-%s", role);
		snprintf(join->file, sizeof(join->file), "/etc/meridian/%s.yaml", role);
	} else {
		(void)mkdir(directory, 0700);
		CLEANUP(free_drop) char *real = realpath(directory, NULL);
		if (!real || strlen(real) >= sizeof(join->state_dir))
			return command_fail(join->ctl, COMMAND_FAILED,
					    "cannot use the directory %s: %s", directory,
					    err_text(real ? -ENAMETOOLONG : -errno));
		memcpy(join->state_dir, real, strlen(real) + 1);
		snprintf(join->file, sizeof(join->file), "%s/%s.yaml", join->state_dir, role);
	}
	snprintf(join->identity, sizeof(join->identity), "%s/identity", join->state_dir);
	return COMMAND_OK;
}

/* ---- setting up ---- */

static bool run_quietly(union program_words words)
{
	return spawn_and_wait(words, NULL) == 0;
}

/* The state directory belongs to the daemon's user, so root does not follow links in it. */
static int fill_as_user(struct join *join, const struct passwd *user,
			int (*fill)(struct join *join))
{
	char data[SMALL_FILE_PATH_MAX];

	if (user && (setegid(user->pw_gid) < 0 || seteuid(user->pw_uid) < 0))
		return command_fail(join->ctl, COMMAND_FAILED, "cannot become the user %s",
				    user->pw_name);
	int status = fill(join);
	if (small_file_path(join->state_dir, "data", data) == 0)
		(void)mkdir(data, 0750);
	MUST(!user || (seteuid(0) == 0 && setegid(getgid()) == 0));
	return status;
}

/* UDP gossip needs the cluster's address family, whatever address the edge publishes in DNS. */
static int match_gossip_family(struct join *join, bool has_listen_option)
{
	char ip[IP_TEXT_MAX];
	struct addr seed = { .len = 0 };

	JSON_EACH (item, join->seeds) {
		if (addr_parse(span_str(json_string_value(item)), &seed) &&
		    seed.any.sa_family == join->listen.any.sa_family)
			return COMMAND_OK;
	}
	if (!seed.len ||
	    (!has_listen_option && find_source_address(addr_ip_text(&seed, ip), &join->listen)))
		return COMMAND_OK;
	return command_fail(join->ctl, COMMAND_USAGE,
			    "the cluster gossips over IPv%d; pass such an address with --listen",
			    seed.any.sa_family == AF_INET ? 4 : 6);
}

static int check_same_member(const struct join *join, const struct join_options *options)
{
	if ((options->name && strcmp(options->name, join->name) != 0) ||
	    (options->region && strcmp(options->region, join->region) != 0))
		return command_fail(
			join->ctl, COMMAND_FAILED,
			"this host has joined as %s in %s; to change that, stop the daemon, "
			"and delete %s and %s",
			join->name, join->region, join->file, join->identity);
	return COMMAND_OK;
}

int join_prepare(struct join *join, const char *gtm)
{
	int status = read_join_names(join, &join->given);

	if (status == COMMAND_OK)
		status = read_join_permissions(join, &join->given);
	if (status == COMMAND_OK)
		status = choose_join_paths(join, join->given.directory);
	if (status == COMMAND_OK)
		status = join_inspect_host(join);
	if (status == COMMAND_OK && join->has_local_file)
		status = check_same_member(join, &join->given);
	return status == COMMAND_OK ? read_join_addresses(join, gtm, &join->given) : status;
}

/* Also the name of the user and of the systemd unit. */
static const char *join_daemon_name(const struct join *join)
{
	return join->token.role == ROLE_GTM ? "meridian-gtm" : "meridian-edge";
}

int join_set_up(struct join *join, int (*fill)(struct join *join))
{
	const char *unit = join_daemon_name(join);
	const struct passwd *user = join->is_packaged ? getpwnam(unit) : NULL;
	char path[SMALL_FILE_PATH_MAX];

	if (join->is_packaged && !user)
		return command_fail(
			join->ctl, COMMAND_FAILED,
			"the user %s does not exist; install the package, or pass --directory",
			unit);
	int status = fill_as_user(join, user, fill);
	if (status == COMMAND_OK && !join->has_local_file)
		status = match_gossip_family(join, join->given.listen != NULL);
	return status == COMMAND_OK
		       ? join_install_local_file(join, sibling_program(unit, path), user)
		       : status;
}

int join_start(struct join *join)
{
	char path[SMALL_FILE_PATH_MAX];
	const char *unit = join_daemon_name(join), *program = sibling_program(unit, path);
	const char *verb = !join->was_member   ? "restart"
			   : join->has_changed ? "reload-or-restart"
					       : "start";

	if (join->given.no_start && join->has_local_file && join->has_changed)
		command_warn(join->ctl, "if %s is running, restart it to apply the change", unit);
	(void)command_flush(join->ctl);
	if (join->given.no_start)
		return COMMAND_OK;
	if (!join->is_packaged) {
		const union program_words words = { { program, join->given.config ?: join->file } };

		unsetenv("MERIDIAN_JOIN_TOKEN");
		execvp(program, words.argv);
		return command_fail(join->ctl, COMMAND_FAILED, "cannot run %s: %s", program,
				    err_text(-errno));
	}
	if (!run_quietly((union program_words){ { "systemctl", "enable", "--quiet", unit } }) ||
	    !run_quietly((union program_words){ { "systemctl", verb, unit } }))
		return command_fail(join->ctl, COMMAND_FAILED,
				    "%s did not start; see journalctl -u %s", unit, unit);
	return COMMAND_OK;
}

void join_fini(struct join *join)
{
	json_decref(join->seeds);
	free(join->allowed_dir);
	buf_fini(&join->old_text);
}
