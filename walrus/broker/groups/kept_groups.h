// KeptGroups: who is in which group, as notes of the metadata log, so that members go on when
// another node coordinates.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// On the loop.  `core` outlives it.  While an image is being agreed on, of those that come only the
// last is sent.  Each says what it replaces: what a former coordinator still sends changes nothing.
class KeptGroups {
public:
    explicit KeptGroups(Core& core) : core_(core) {}

    // "": nothing needs to be known of the group.  kFenced: another node coordinates it.
    void keep(std::string_view group, std::string image, StatusCallback done);
    std::string find(std::string_view group) const;
    std::vector<std::string> names() const;
    // Answers all that waits.
    void close();

private:
    struct Waiting {
        std::string image;
        std::vector<StatusCallback> done = {};
    };
    // Of a group while something of it is being agreed on.
    using Sending = std::map<std::string, Waiting, std::less<>>;

    void send(const std::string& group, Waiting next);
    void on_sent(const std::string& group, const std::vector<StatusCallback>& done,
                 const Result<cluster::CommandResult>& result);

    Core& core_;
    Sending sending_;
};

}  // namespace walrus::broker
