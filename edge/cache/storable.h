#pragma once
#include "edge/cache/route_rules.h"
