#pragma once
#include "edge/fetch/fetch_hedge.h"
