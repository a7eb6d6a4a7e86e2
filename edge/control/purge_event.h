#pragma once
#include "edge/control/cluster_purge.h"
