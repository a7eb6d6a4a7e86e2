#pragma once
#include "edge/log/access_log.h"
