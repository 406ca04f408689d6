#include "walrus/node/disk_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "walrus/base/log.h"

namespace walrus::node {
namespace {

// A twentieth of the disk, but not of a huge one.
constexpr std::uint64_t kLowPart = 20;
constexpr std::uint64_t kMostLowBytes = std::uint64_t{16} << 30;

}  // namespace

std::string disk_size_text(std::uint64_t bytes) {
    constexpr std::array kUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
    std::size_t unit = 0;
    auto value = static_cast<double>(bytes);
    for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
    return fmt::format("{:.{}f} {}", value, unit == 0 || value >= 100 ? 0 : 1, kUnits[unit]);
}

std::string_view disk_state_name(DiskState state) {
    switch (state) {
        case DiskState::kRoom: return "ok";
        case DiskState::kNearlyFull: return "nearly full";
        case DiskState::kFull: return "full";
    }
    return "";
}

bool DiskWatch::is_low() const {
    if (space_.size_bytes == 0) return false;
    const std::uint64_t least =
        std::max(reserve_bytes_, std::min(space_.size_bytes / kLowPart, kMostLowBytes));
    return space_.free_bytes < (state_ == DiskState::kRoom ? least : least + least / 4);
}

std::string DiskWatch::room() const {
    return fmt::format("{} of {} free at {}", disk_size_text(space_.free_bytes),
                       disk_size_text(space_.size_bytes), directory_);
}

void DiskWatch::look(const Status& writing, DiskSpace space) {
    space_ = space;
    const DiskState before = state_;
    const bool is_low = this->is_low();
    state_ = !writing ? DiskState::kFull : is_low ? DiskState::kNearlyFull : DiskState::kRoom;
    if (state_ == before) return;
    cause_ = writing ? "" : writing.error().message;
    if (state_ == DiskState::kFull) return log(LogLevel::kError, text());
    const std::string_view over =
        before == DiskState::kFull ? "writes to the disk have resumed; " : "";
    log(state_ == DiskState::kRoom ? LogLevel::kInfo : LogLevel::kWarn,
        fmt::format(
            "{}{}", over,
            state_ == DiskState::kRoom ? "the disk has enough free space: " + room() : text()));
}

std::string DiskWatch::text() const {
    switch (state_) {
        case DiskState::kRoom: return "ok";
        case DiskState::kNearlyFull:
            return fmt::format(
                "the disk is nearly full: {}; free some space, or lower retention.ms or "
                "retention.bytes",
                room());
        case DiskState::kFull:
            return fmt::format(
                "the disk is full: {} ({}); writes are paused until space is freed, and reads are "
                "still served",
                room(), cause_);
    }
    return "";
}

}  // namespace walrus::node
