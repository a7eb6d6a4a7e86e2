#pragma once
#include "edge/http/range.h"
