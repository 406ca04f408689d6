// Gives a run its own bundle directory, even if other runs generate the same name.
#pragma once

#include <string>

namespace walrus::harness {

class BundleClaim {
public:
    // Creates the first of `path`, `path`-2, `path`-3 and so on that does not exist, atomically.
    // Other errors are not reported here, because the run fails when it writes to the directory.
    explicit BundleClaim(const std::string& path);
    // Removes the directory if it is still empty.
    ~BundleClaim();
    BundleClaim(const BundleClaim&) = delete;
    BundleClaim& operator=(const BundleClaim&) = delete;

    const std::string& directory() const { return directory_; }

private:
    std::string directory_;
};

}  // namespace walrus::harness
