#pragma once
#include "gtm/drill/registry.h"
