#pragma once
#include "cluster/records/probe_request.h"
