#include "harness/resilience/crash_points/file_content.h"

#include <algorithm>
#include <cstring>

#include "harness/resilience/faultfs/call_trace.h"

namespace walrus::harness {
namespace {

constexpr std::array<char, FileContent::kPageBytes> kZeroPage = {};

}  // namespace

std::uint64_t combine_hashes(std::uint64_t first, std::uint64_t second) {
    const std::array both = {first, second};
    return std::hash<std::string_view>()({reinterpret_cast<const char*>(both.data()), sizeof both});
}

std::shared_ptr<const FileContent::Page> FileContent::find(std::uint64_t number) const {
    const auto chunk = chunks_.find(number / kChunkPages);
    return chunk == chunks_.end() ? nullptr : (*chunk->second)[number % kChunkPages];
}

void FileContent::replace(std::uint64_t number, std::shared_ptr<const Page> replacement) {
    const auto old = find(number);
    const std::uint64_t change = (old ? old->digest : 0) ^ (replacement ? replacement->digest : 0);
    if (change == 0) return;
    pages_digest_ ^= change;
    std::shared_ptr<Chunk>& chunk = chunks_[number / kChunkPages];
    if (chunk == nullptr) chunk = std::make_shared<Chunk>();
    if (chunk.use_count() > 1) chunk = std::make_shared<Chunk>(*chunk);
    (*chunk)[number % kChunkPages] = std::move(replacement);
}

std::vector<std::uint64_t> FileContent::pages(std::uint64_t begin, std::uint64_t end) const {
    std::vector<std::uint64_t> numbers;
    const std::uint64_t first = begin / kPageBytes;
    for (auto at = chunks_.lower_bound(first / kChunkPages); at != chunks_.end(); ++at) {
        for (std::uint64_t i = 0; i < kChunkPages; ++i) {
            const std::uint64_t number = at->first * kChunkPages + i;
            if (number * kPageBytes >= end) return numbers;
            if (number >= first && (*at->second)[i] != nullptr) numbers.push_back(number);
        }
    }
    return numbers;
}

std::string_view FileContent::page(std::uint64_t number) const {
    const auto found = find(number);
    return {found ? found->bytes.data() : kZeroPage.data(), kPageBytes};
}

void FileContent::write(std::uint64_t offset, std::string_view bytes) {
    size_ = std::max(size_, offset + bytes.size());
    while (!bytes.empty()) {
        const std::uint64_t number = offset / kPageBytes;
        const std::string_view part = bytes.substr(0, kPageBytes - offset % kPageBytes);
        const auto old = find(number);
        auto changed = old ? std::make_shared<Page>(*old) : std::make_shared<Page>();
        std::memcpy(&changed->bytes[offset % kPageBytes], part.data(), part.size());
        const std::string_view whole(changed->bytes.data(), kPageBytes);
        changed->digest = combine_hashes(number, std::hash<std::string_view>()(whole));
        replace(number, is_all_zeros(whole) ? nullptr : std::move(changed));
        offset += part.size();
        bytes.remove_prefix(part.size());
    }
}

void FileContent::write_zeros(std::uint64_t begin, std::uint64_t end) {
    size_ = std::max(size_, end);
    for (const std::uint64_t number : pages(begin, end))
        copy_from({}, std::max(begin, number * kPageBytes),
                  std::min(end, (number + 1) * kPageBytes));
}

void FileContent::resize(std::uint64_t size) {
    if (size < size_) write_zeros(size, size_);
    size_ = size;
}

void FileContent::copy_from(const FileContent& other, std::uint64_t begin, std::uint64_t end) {
    const std::uint64_t number = begin / kPageBytes;
    end = std::min(end, size_);
    if (end == begin + kPageBytes) {
        replace(number, other.find(number));
    } else if (begin < end) {
        write(begin, other.page(number).substr(begin % kPageBytes, end - begin));
    }
}

}  // namespace walrus::harness
