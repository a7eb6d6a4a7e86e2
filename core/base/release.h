/* SPDX-License-Identifier: Apache-2.0
 *
 * release: the one number that decides compatibility. A release works with the one before it, and
 * patch levels do not matter. Pure.
 */
#pragma once

#include <stdbool.h>

#define RELEASE(major, minor) (1000 * (major) + (minor))

/* Raise both with each release. The build checks RELEASE_CURRENT against the project's version. */
enum { RELEASE_CURRENT = RELEASE(0, 5), RELEASE_PREVIOUS = RELEASE(0, 4) };

#define RELEASE_UPGRADE_PATH                                                                       \
	"upgrade through 0.4.0, one release at a time, or stop all members, upgrade them and "     \
	"start them again"

/* Takes a version such as "0.10.2" or "0.4.0+1a2b3c4d". Returns 0 for NULL or any other text. */
unsigned release_of(const char *version);
/* True if the version is older than RELEASE_PREVIOUS. An unknown one is not. */
bool release_is_too_old(const char *version);
