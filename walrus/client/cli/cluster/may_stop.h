// The verb `cluster may-stop`.
#pragma once

#include "walrus/client/cli/context.h"

namespace CLI {
class App;
}

namespace walrus::client {

void add_may_stop(CLI::App& noun, Context& context);

}  // namespace walrus::client
