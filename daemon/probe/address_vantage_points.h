#pragma once
#include "daemon/probe/vantage_points.h"
