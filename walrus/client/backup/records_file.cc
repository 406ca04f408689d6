#include "walrus/client/backup/records_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/crc32c.h"
#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {
namespace {

constexpr std::string_view kHead = "walrus-records 1\n";
constexpr std::size_t kReadBytes = 4 << 20;
// No server takes a longer one; a damaged length asks for no more memory.
constexpr std::uint64_t kMaxBatchBytes = 256 << 20;

}  // namespace

// --- writing ---

Status RecordsWriter::open_next() {
    WALRUS_RETURN_IF_ERROR(finish());
    name_ = records_name(number_, ++files_);
    auto file = env_.open(env::join_path(directory_, name_), {.create = true, .exclusive = true});
    if (!file) return std::move(file).error();
    file_ = std::move(*file);
    size_ = kHead.size();
    return file_->write_at(as_bytes(kHead), 0, env::Durability::kNone);
}

Status RecordsWriter::append(std::vector<Piece>& pieces, Bytes batches, std::int64_t base,
                             std::int64_t end) {
    if (file_ == nullptr || size_ >= file_bytes_) WALRUS_RETURN_IF_ERROR(open_next());
    WALRUS_RETURN_IF_ERROR(file_->write_at(batches, size_, env::Durability::kNone));
    const bool goes_on = !pieces.empty() && pieces.back().file == name_ &&
                         pieces.back().position + pieces.back().size_bytes == size_ &&
                         pieces.back().end_offset == base;
    if (!goes_on)
        pieces.push_back(
            {.file = name_, .position = size_, .base_offset = base, .end_offset = base});
    Piece& piece = pieces.back();
    piece.size_bytes += batches.size();
    piece.end_offset = end;
    piece.crc = crc32c(batches, piece.crc);
    size_ += batches.size();
    return {};
}

Status RecordsWriter::finish() {
    if (file_ == nullptr) return {};
    const Status synced = file_->sync_data();
    file_.reset();
    return synced;
}

// --- reading ---

PieceReader::PieceReader(std::unique_ptr<env::File> file, Piece piece)
    : file_(std::move(file)), piece_(std::move(piece)), next_offset_(piece_.base_offset) {}

Result<PieceReader> PieceReader::open(env::Env& env, const std::string& directory, Piece piece) {
    const std::string path = env::join_path(directory, piece.file);
    auto file = env.open(path, {.read_only = true});
    if (!file && file.error().code == Errc::kNotFound)
        return Error{Errc::kCorruption, path + ": this backup file is missing"};
    if (!file) return std::move(file).error();
    std::string head(kHead.size(), '\0');
    const auto got = (*file)->read_at({reinterpret_cast<std::byte*>(head.data()), head.size()}, 0);
    if (!got) return got.error();
    if (head != kHead)
        return Error{Errc::kCorruption,
                     path + ": the file does not start with the header of a records file"};
    return PieceReader(std::move(*file), std::move(piece));
}

Error PieceReader::damaged(const std::string& what) const {
    return {Errc::kCorruption, fmt::format("{}, byte {}: the backup is corrupt: {}", piece_.file,
                                           piece_.position + given_bytes_, what)};
}

Status PieceReader::fill(std::size_t bytes) {
    if (buffer_.size() - begin_ >= bytes || read_bytes_ == piece_.size_bytes) return {};
    buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(begin_));
    begin_ = 0;
    const std::size_t kept = buffer_.size();
    const std::uint64_t wanted = std::min<std::uint64_t>(std::max(bytes - kept, kReadBytes),
                                                         piece_.size_bytes - read_bytes_);
    buffer_.resize(kept + wanted);
    const MutableBytes room = MutableBytes(buffer_).subspan(kept);
    const auto got = file_->read_at(room, piece_.position + read_bytes_);
    if (!got) return got.error();
    if (*got != wanted) return damaged("the file is truncated");
    crc_ = crc32c(room, crc_);
    read_bytes_ += wanted;
    return {};
}

Result<std::optional<records::RecordBatchView>> PieceReader::next() {
    if (given_bytes_ == piece_.size_bytes) {
        if (crc_ != piece_.crc) return damaged("the checksum does not match");
        if (next_offset_ != piece_.end_offset) return damaged("records are missing");
        return std::optional<records::RecordBatchView>();
    }
    WALRUS_RETURN_IF_ERROR(fill(records::kBatchHeaderBytes));
    const std::uint64_t size = records::batch_size_bytes(Bytes(buffer_).subspan(begin_));
    if (size == 0 || size > std::min(kMaxBatchBytes, piece_.size_bytes - given_bytes_))
        return damaged("a record batch has an invalid length");
    WALRUS_RETURN_IF_ERROR(fill(size));
    const auto batch = records::RecordBatchView::parse_only(Bytes(buffer_).subspan(begin_, size));
    if (!batch) return damaged(batch.error().message);
    if (const Status intact = batch->verify(records::Gaps::kTaken); !intact)
        return damaged(intact.error().message);
    if (batch->base_offset() != next_offset_)
        return damaged("a record batch has an unexpected base offset");
    next_offset_ = batch->last_offset() + 1;
    given_bytes_ += size;
    begin_ += size;
    return std::optional(*batch);
}

}  // namespace walrus::client::backup
