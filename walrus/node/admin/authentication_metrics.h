// The metrics of SASL sessions and of the keys of identity providers.
#pragma once

#include "walrus/node/admin/admin_source.h"
#include "walrus/node/admin/exposition.h"

namespace walrus::node {

void add_authentication_metrics(const AdminSource& source, Exposition& out);

}  // namespace walrus::node
