#pragma once
#include "gtm/proximity/proximity_map.h"
