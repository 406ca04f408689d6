// The bytes of a file in memory.  Copies share their pages, and zeros take no space.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

namespace walrus::harness {

// Returns a hash of two numbers that depends on their order.
std::uint64_t combine_hashes(std::uint64_t first, std::uint64_t second);

class FileContent {
public:
    static constexpr std::uint64_t kPageBytes = 4096;

    std::uint64_t size() const { return size_; }
    // Returns a hash of the size and the bytes, in constant time.
    std::uint64_t digest() const { return combine_hashes(size_, pages_digest_); }
    // Returns the numbers of the pages that overlap the bytes [begin, end) and are not all zeros.
    std::vector<std::uint64_t> pages(std::uint64_t begin, std::uint64_t end) const;
    // Returns a whole page.  Bytes after the end of the file are zeros.
    std::string_view page(std::uint64_t number) const;

    // These two extend the file if necessary.
    void write(std::uint64_t offset, std::string_view bytes);
    void write_zeros(std::uint64_t begin, std::uint64_t end);
    void resize(std::uint64_t size);
    // Copies the bytes [begin, end) of one page from `other`, without extending the file.
    void copy_from(const FileContent& other, std::uint64_t begin, std::uint64_t end);

private:
    static constexpr std::uint64_t kChunkPages = 32;
    struct Page {
        std::array<char, kPageBytes> bytes = {};
        std::uint64_t digest = 0;
    };
    using Chunk = std::array<std::shared_ptr<const Page>, kChunkPages>;

    // Returns null for a page of zeros.
    std::shared_ptr<const Page> find(std::uint64_t number) const;
    void replace(std::uint64_t number, std::shared_ptr<const Page> replacement);

    std::map<std::uint64_t, std::shared_ptr<Chunk>> chunks_;  // A shared chunk never changes.
    std::uint64_t size_ = 0;
    std::uint64_t pages_digest_ = 0;
};

}  // namespace walrus::harness
