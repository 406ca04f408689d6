#include "walrus/wal/journal_file.h"

#include <algorithm>
#include <span>

#include "walrus/base/crc32c.h"
#include "walrus/base/fields.h"

namespace walrus::wal {
namespace {

// The page cache merges these transfers.  glibc would keep a larger buffer in the arena of every
// thread that has ever used one.
constexpr std::uint64_t kJournalTransferBytes = 32 << 10;

// Reads a file from front to back in large requests.
class JournalWindow {
public:
    JournalWindow(env::File& file, std::uint64_t size) : file_(file), size_(size) {}

    // Returns `length` bytes at `position`, or nothing if the file ends before.  They are valid
    // until the next call.
    Result<Bytes> fetch(std::uint64_t position, std::uint64_t length) {
        if (position + length > size_) return Bytes{};
        if (position + length > begin_ + buffer_.size()) {
            begin_ = position;
            buffer_.resize(std::min(std::max(length, kJournalTransferBytes), size_ - position));
            const auto got = file_.read_at(std::as_writable_bytes(std::span(buffer_)), position);
            if (!got) return got.error();
            buffer_.resize(*got);
            if (*got < length) return Bytes{};
        }
        return as_bytes(buffer_).subspan(position - begin_, length);
    }

private:
    env::File& file_;
    const std::uint64_t size_;
    std::uint64_t begin_ = 0;
    std::string buffer_;
};

// Writes and syncs a new file.  Returns its size.
Result<std::uint64_t> write_journal(
    env::Env& env, const std::string& path,
    const std::function<Status(const JournalFile::Write&)>& produce) {
    const auto file = env.open(path, {.create = true});
    if (!file) return file.error();
    WALRUS_RETURN_IF_ERROR((*file)->truncate(0));
    std::uint64_t size = 0;
    std::string buffer;
    const auto flush = [&]() -> Status {
        WALRUS_RETURN_IF_ERROR((*file)->write_at(as_bytes(buffer), size, env::Durability::kNone));
        size += buffer.size();
        buffer.clear();
        return {};
    };
    WALRUS_RETURN_IF_ERROR(produce([&](std::string_view entries) {
        buffer.append(entries);
        return buffer.size() >= kJournalTransferBytes ? flush() : Status{};
    }));
    if (!buffer.empty()) WALRUS_RETURN_IF_ERROR(flush());
    WALRUS_RETURN_IF_ERROR((*file)->sync_data());
    return size;
}

}  // namespace

void JournalFile::add_entry(std::string& entries, std::string_view body) {
    put(entries, static_cast<std::uint32_t>(body.size()));
    put(entries, crc32c(as_bytes(body)));
    entries.append(body);
}

Result<std::uint64_t> JournalFile::read(const Visit& visit, std::uint64_t from) const {
    const auto file = env_.open(path_, {.read_only = true});
    if (!file) return file.error();
    Result<std::uint64_t> size = (*file)->size();
    if (!size) return size;
    JournalWindow window(**file, *size);
    for (std::uint64_t position = from;;) {
        const Result<Bytes> header = window.fetch(position, kEntryHeaderBytes);
        if (!header) return header.error();
        if (header->empty()) return size;
        const auto length = load_le<std::uint32_t>(header->data());
        const auto crc = load_le<std::uint32_t>(header->data() + sizeof length);
        const Result<Bytes> body = window.fetch(position + kEntryHeaderBytes, length);
        if (!body) return body.error();
        if (body->empty() || crc32c(*body) != crc) return size;
        position += kEntryHeaderBytes + length;
        WALRUS_RETURN_IF_ERROR(visit(*body, position));
    }
}

Status JournalFile::make_durable(std::uint64_t from) {
    const auto file = env_.open(path_, {});
    if (!file) return file.error();
    JournalWindow window(**file, size_);
    const Result<Bytes> bytes = window.fetch(from, size_ - from);
    if (!bytes) return bytes.error();
    Status written = (*file)->write_at(*bytes, from, env::Durability::kNone);
    // A full copy-on-write file system must not prevent the log from opening.
    if (!written && written.error().code != Errc::kNoSpace) return written;
    return (*file)->sync_data();
}

Status JournalFile::append(std::string_view entries) {
    const auto file = env_.open(path_, {});
    if (!file && file.error().code == Errc::kNotFound) size_ = 0;
    if (!file) return file.error();
    WALRUS_RETURN_IF_ERROR((*file)->truncate(size_));  // Removes a torn tail.
    WALRUS_RETURN_IF_ERROR((*file)->write_at(as_bytes(entries), size_, env::Durability::kNone));
    Status synced = (*file)->sync_data();
    size_ = synced ? size_ + entries.size() : 0;
    return synced;
}

Status JournalFile::replace(const std::function<Status(const Write&)>& produce) {
    const std::string temporary = path_ + ".tmp";
    const Result<std::uint64_t> size = write_journal(env_, temporary, produce);
    Status replaced = size ? env_.rename(temporary, path_) : Status(size.error());
    if (!replaced) {
        static_cast<void>(env_.remove(temporary));  // A full disk needs the space.
        return replaced;
    }
    replaced = env_.sync_dir(directory_);
    size_ = replaced ? *size : 0;
    return replaced;
}

Status JournalFile::remove() {
    size_ = 0;
    Status removed = env_.remove(path_);
    if (!removed) return removed.error().code == Errc::kNotFound ? Status{} : removed;
    return env_.sync_dir(directory_);
}

}  // namespace walrus::wal
