// DiskWatch: whether the disk has room, and one log line whenever that changes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "walrus/base/result.h"
#include "walrus/node/disk_facts.h"

namespace walrus::node {

enum class DiskState : std::uint8_t {
    kRoom,
    kNearlyFull,  // Records are taken, but it is time to make room.
    kFull,        // Records are refused; reading goes on.
};

std::string_view disk_state_name(DiskState state);  // "ok", "nearly full", "full"
// Formats a size with a binary unit, such as "1.5 GiB".
std::string disk_size_text(std::uint64_t bytes);

// Pure, but for the log.
class DiskWatch {
public:
    // `directory` is named to people.  `reserve_bytes` is what the log needs next.
    DiskWatch(std::string directory, std::uint64_t reserve_bytes)
        : directory_(std::move(directory)), reserve_bytes_(reserve_bytes) {}

    // `writing` is kNoSpace while records are refused for want of it.
    void look(const Status& writing, DiskSpace space);
    // Of several data directories, the watch follows the fullest.
    void set_directory(std::string directory) { directory_ = std::move(directory); }

    DiskState state() const { return state_; }
    const DiskSpace& space() const { return space_; }
    // "ok", or what is wrong and what to do.
    std::string text() const;

private:
    // A disk that wavers about the limit is told of once.
    bool is_low() const;
    std::string room() const;

    std::string directory_;
    const std::uint64_t reserve_bytes_;
    DiskState state_ = DiskState::kRoom;
    DiskSpace space_;
    std::string cause_;  // Of kFull.
};

}  // namespace walrus::node
