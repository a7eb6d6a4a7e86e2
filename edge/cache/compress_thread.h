#pragma once
#include "edge/cache/compressed_copy.h"
