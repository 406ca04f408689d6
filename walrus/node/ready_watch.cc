#include "walrus/node/ready_watch.h"

#include <utility>

#include "walrus/base/log.h"

namespace walrus::node {

void ReadyWatch::look(const std::string& reason) {
    const bool lasts = std::exchange(seen_, reason) == reason;
    if (reason == told_ || (!reason.empty() && !lasts)) return;
    told_ = reason;
    if (reason.empty()) return log(LogLevel::kInfo, "the broker is ready again");
    log(LogLevel::kWarn, "the broker is not ready: " + reason);
}

}  // namespace walrus::node
