#pragma once
#include "edge/cache/freshness.h"
