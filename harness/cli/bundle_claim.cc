#include "harness/cli/bundle_claim.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

namespace walrus::harness {

BundleClaim::BundleClaim(const std::string& path) : directory_(path) {
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
    for (int number = 2; ::mkdir(directory_.c_str(), 0777) != 0 && errno == EEXIST; ++number)
        directory_ = fmt::format("{}-{}", path, number);
}

BundleClaim::~BundleClaim() {
    ::rmdir(directory_.c_str());
}

}  // namespace walrus::harness
