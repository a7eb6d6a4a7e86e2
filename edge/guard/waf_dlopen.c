/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_dlopen: resolves the library's functions with dlsym().
 */
#include "edge/guard/waf_dlopen.h"

#include <dlfcn.h>

#include "core/base/obj.h"

static struct waf_lib lib; /* the control thread writes it; others read it once loaded */

const struct waf_lib *waf_lib_load(ModSecLogCb on_match, char *reterr)
{
	/* clang-format off */
	const struct {
		const char *name;
		void *at;
	} calls[] = {
#define X(name) { #name, &lib.name },
		WAF_LIB_CALLS(X)
#undef X
	};
	/* clang-format on */

	if (lib.self)
		return &lib;
	void *library = dlopen("libmodsecurity.so.3", RTLD_NOW | RTLD_LOCAL);
	if (!library) {
		snprintf(reterr, 160, "a WAF needs libmodsecurity 3, which is not installed: %s",
			 dlerror());
		return NULL;
	}
	for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
		void *call = dlsym(library, calls[i].name);
		if (!call) {
			snprintf(reterr, 160,
				 "the installed libmodsecurity lacks the function %s; install "
				 "libmodsecurity3",
				 calls[i].name);
			dlclose(library);
			return NULL;
		}
		memcpy(calls[i].at, &call, sizeof(call));
	}
	lib.self = lib.msc_init();
	if (!lib.self) {
		snprintf(reterr, 160, "cannot initialize libmodsecurity");
		return NULL;
	}
	lib.msc_set_connector_info(lib.self, "Meridian");
	lib.msc_set_log_cb(lib.self, on_match);
	return &lib;
}
