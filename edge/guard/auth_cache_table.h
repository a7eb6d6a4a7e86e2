#pragma once
#include "edge/guard/auth_cache.h"
