// The rules that decide which unsynced changes can be lost in a power cut.
// harness/docs/crash-points.md describes them for users.
#pragma once

#include <array>
#include <optional>
#include <string_view>

namespace walrus::harness {

// Every disk state that kExt4 allows is also allowed by kPosix.
enum class DiskModel { kExt4, kPosix };
inline constexpr std::array kDiskModels = {DiskModel::kExt4, DiskModel::kPosix};

inline std::string_view disk_model_name(DiskModel model) {
    return model == DiskModel::kExt4 ? "ext4" : "posix";
}

inline std::optional<DiskModel> parse_disk_model(std::string_view name) {
    for (const DiskModel model : kDiskModels) {
        if (name == disk_model_name(model)) return model;
    }
    return std::nullopt;
}

}  // namespace walrus::harness
