#include "walrus/cluster/member/disks/reserve_file.h"

#include <algorithm>

namespace walrus::member {
namespace {

constexpr const char* kReserveFileName = "reserve";
constexpr std::uint64_t kReserveFileBytes = 4 << 20;

// ext4 reuses freed blocks only after its journal has been committed.
void shrink_reserve(env::File& file, std::uint64_t size_bytes) {
    if (file.truncate(size_bytes)) static_cast<void>(file.sync_data());
}

}  // namespace

std::uint64_t ReserveFile::base_bytes() const {
    return std::min(kReserveFileBytes, options_.log_file_bytes / 2);
}

void ReserveFile::release_for_start() const {
    if (!options_.disk_space) return;
    const auto file = options_.env->open(env::join_path(directory_, kReserveFileName), {});
    if (!file) return;
    const Result<std::uint64_t> size = (*file)->size();
    if (!size) return;
    const std::uint64_t kept = std::min(*size, base_bytes()) / 4 * 3;
    if (options_.disk_space(directory_).free_bytes < *size - kept) shrink_reserve(**file, kept);
}

void ReserveFile::maintain(std::uint64_t metadata_bytes) const {
    const env::DiskSpace space =
        options_.disk_space ? options_.disk_space(directory_) : env::DiskSpace();
    if (space.size_bytes == 0) return;
    const auto file =
        options_.env->open(env::join_path(directory_, kReserveFileName), {.create = true});
    if (!file) return;
    const Result<std::uint64_t> size = (*file)->size();
    if (!size) return;
    const std::uint64_t base = base_bytes();
    const std::uint64_t wanted = base + metadata_bytes;
    if (space.free_bytes < base / 8 + metadata_bytes) {
        // The last half is kept for starts.
        if (*size > base / 2) shrink_reserve(**file, std::min(*size, base) - base / 4);
    } else if (*size < wanted && space.free_bytes >= 2 * wanted + options_.log_file_bytes) {
        static_cast<void>((*file)->preallocate(wanted));
    } else if (*size > wanted + base) {
        shrink_reserve(**file, wanted);
    }
}

}  // namespace walrus::member
