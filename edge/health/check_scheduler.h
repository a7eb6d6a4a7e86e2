#pragma once
#include "edge/health/check.h"
