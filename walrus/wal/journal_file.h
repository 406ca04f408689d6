// JournalFile: a file of checksummed entries that is appended to and occasionally rewritten.
//
//   entry   size u32 | CRC-32C of the body u32 | body of at least one byte
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/env/env.h"

namespace walrus::wal {

// Used by one thread at a time.  `env` must outlive it.  It holds no open file between calls.
class JournalFile {
public:
    static constexpr std::uint64_t kEntryHeaderBytes = 8;

    JournalFile(env::Env& env, std::string directory, std::string_view name)
        : env_(env), directory_(std::move(directory)), path_(env::join_path(directory_, name)) {}

    // Appends the entry for `body` to `entries`.
    static void add_entry(std::string& entries, std::string_view body);

    // Receives the body of an entry, and the position in the file at which the entry ends.
    using Visit = std::function<Status(Bytes body, std::uint64_t end)>;
    // Visits the entries from the position `from` on, up to the first one that is incomplete or
    // corrupt.  Returns the size of the file, or the first error of `visit`.  kNotFound: the file
    // does not exist.
    Result<std::uint64_t> read(const Visit& visit, std::uint64_t from = 0) const;

    // Makes append() continue at `size`, the end of the last entry that the caller has accepted.
    void resume_at(std::uint64_t size) { size_ = size; }
    // Writes the bytes from `from` to size() again and syncs them.  A process that was killed may
    // have left them in the page cache only.
    Status make_durable(std::uint64_t from);
    // Returns the size of the valid entries.  If it is 0, the next write has to be replace().
    std::uint64_t size() const { return size_; }
    const std::string& path() const { return path_; }

    // Appends entries, which are durable on return.  A failed sync resets size() to 0, because a
    // later sync of the same file would prove nothing.
    Status append(std::string_view entries);

    using Write = std::function<Status(std::string_view entries)>;
    // Replaces the file with the entries that `produce` writes.  They are durable on return.  A
    // crash or a failure leaves either the old or the new file.
    Status replace(const std::function<Status(const Write&)>& produce);
    // Deletes the file durably, if it exists.
    Status remove();

private:
    env::Env& env_;
    const std::string directory_;
    const std::string path_;
    std::uint64_t size_ = 0;
};

}  // namespace walrus::wal
