// HostTokenFile: a random admin token for the operator on the broker's host.
//
// client/host_token.h describes the file.
#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "walrus/base/result.h"

namespace walrus::node {

// The file stays locked while this object exists.  It is not deleted afterwards, so that the next
// start can reuse its space on a full disk.
class HostTokenFile {
public:
    // Replaces the file at `path` with a new token for the admin listener at this address.  Fails
    // with kIo if the file cannot be written.
    static Result<HostTokenFile> create(const std::string& path, const std::string& ip_address,
                                        std::uint16_t port);

    const std::string& token() const { return token_; }

private:
    struct Close {
        void operator()(std::FILE* file) const { std::fclose(file); }
    };
    using File = std::unique_ptr<std::FILE, Close>;

    HostTokenFile(File file, std::string token)
        : file_(std::move(file)), token_(std::move(token)) {}

    File file_;
    std::string token_;
};

}  // namespace walrus::node
