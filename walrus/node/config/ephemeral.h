// The configuration and the data directory of `walrusd --ephemeral`, a broker for tests.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <utility>

#include "walrus/base/result.h"
#include "walrus/node/config/config.h"

namespace walrus::node {

// Owns a temporary data directory.  It must outlive the server that uses the directory.
class EphemeralDirectory {
public:
    // Creates a directory in `parent`.  Fails with kIo.
    static Result<std::unique_ptr<EphemeralDirectory>> create(const std::string& parent);
    ~EphemeralDirectory() { remove(); }
    EphemeralDirectory(const EphemeralDirectory&) = delete;
    EphemeralDirectory& operator=(const EphemeralDirectory&) = delete;

    const std::string& path() const { return path_; }
    // Deletes the directory with its contents, and logs a failure.  Any thread may call it.
    void remove() const;

private:
    explicit EphemeralDirectory(std::string path) : path_(std::move(path)) {}

    const std::string path_;
};

// Works like resolve_config(), with the defaults of an ephemeral broker in `directory`.  Also fails
// with kInvalidArgument if `given` names another data directory or another broker.
Result<ResolvedConfig> resolve_ephemeral_config(std::span<const Given> given,
                                                const std::string& directory);

}  // namespace walrus::node
