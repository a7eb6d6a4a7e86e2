#include "ctl/import/import.h"
const struct importer haproxy_importer = { .name = "haproxy" };
