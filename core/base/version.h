/* SPDX-License-Identifier: Apache-2.0
 *
 * version: identifies this build. cmake/MeridianVersion.cmake generates the definitions. The
 * release number alone is the macro MERIDIAN_VERSION.
 */
#pragma once

/* 8 hex digits, or "unknown" for a tree that is neither a clone nor from `git archive`. */
extern const char version_commit[];
/* The release number and the commit: "0.3.0+1a2b3c4d". */
extern const char version_full[];
