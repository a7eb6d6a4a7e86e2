#pragma once
#include "edge/balance/outlier_detection.h"
