#include "harness/streams/record_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Fills whole words, so `bytes` needs room for `size` rounded up to a multiple of 8.  This is
// wyrand, which is several times as fast as a call of Random::next() for each word.
void fill_with_noise(std::byte* bytes, std::size_t size, std::uint64_t state) {
    __extension__ using Wide = unsigned __int128;
    for (std::size_t at = 0; at < size; at += sizeof(state)) {
        state += 0xa0761d6478bd642f;
        const Wide product = static_cast<Wide>(state) * (state ^ 0xe7037ed1a0b428db);
        store_le(bytes + at, static_cast<std::uint64_t>(product >> 64 ^ product));
    }
}

ValuePool split_lines(std::string_view text) {
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    ValuePool lines;
    while (!text.empty()) {
        std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(text.size(), line.size() + 1));
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (!line.empty()) lines.emplace_back(line);
    }
    return lines;
}

}  // namespace

Result<std::string> read_payload_file(const Workload& workload) {
    const std::string& path = workload.stream.payload_file;
    if (path.empty()) return std::string();
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    if (!error && size > kMaxPayloadFileBytes) {
        return Error{
            Errc::kTooLarge,
            fmt::format("the payload file {} has {}, but the limit is {}; use a part of it", path,
                        format_bytes(size), format_bytes(kMaxPayloadFileBytes))};
    }
    return read_whole_file(path);
}

Result<ValuePool> make_value_pool(const Workload& workload, const std::string& file,
                                  std::uint64_t seed) {
    const StreamWorkload& stream = workload.stream;
    ValuePool pool;
    if (stream.payload_file.empty()) {
        const ValuePool none;
        RecordSource source(workload, none, seed);
        while (pool.size() < stream.payload_pool) pool.emplace_back(as_text(source.next_value()));
        return pool;
    }
    if (stream.payload_format == PayloadFormat::kLines) {
        pool = split_lines(file);
    } else if (!file.empty()) {
        pool.push_back(file);
    }
    if (!pool.empty()) return pool;
    return Error{Errc::kInvalidArgument,
                 fmt::format("the payload file {} is empty", stream.payload_file)};
}

RecordSource::RecordSource(const Workload& workload, const ValuePool& pool, std::uint64_t seed)
    : workload_(workload), pool_(pool), random_(seed) {
    if (pool.empty()) {
        value_.resize(align_up(std::max(workload.payload_bytes, workload.payload_bytes_max), 8));
    } else {
        next_in_pool_ = random_.below(pool.size());
    }
}

std::uint64_t RecordSource::next_key_number() {
    const std::uint64_t keys = workload_.stream.keys;
    switch (workload_.stream.key_distribution) {
        case KeyDistribution::kUniform: return random_.below(keys);
        case KeyDistribution::kRoundRobin: return next_in_turn_++ % keys;
        case KeyDistribution::kZipf: break;
    }
    // The inverse of the distribution function ln(n + 1) / ln(keys + 1).
    const double uniform = static_cast<double>(random_.next() >> 11) * 0x1p-53;
    const double rank = std::expm1(uniform * std::log1p(static_cast<double>(keys)));
    return std::min(keys - 1, static_cast<std::uint64_t>(rank));
}

Bytes RecordSource::next_key() {
    if (workload_.stream.keys == 0) return {};
    // The prefix keeps these keys apart from an application's keys in an existing topic.
    const fmt::format_int number(next_key_number());
    key_.assign("bench-").append(number.data(), number.size());
    return as_bytes(key_);
}

Bytes RecordSource::next_value() {
    if (!pool_.empty()) return as_bytes(pool_[next_in_pool_++ % pool_.size()]);
    std::size_t size = workload_.payload_bytes;
    if (workload_.payload_bytes_max > size) {
        size += random_.below(workload_.payload_bytes_max - size + 1);
    }
    const std::size_t noise = size - size * workload_.stream.compressible_percent / 100;
    fill_with_noise(value_.data(), noise, random_.next());
    std::fill_n(value_.data() + noise, size - noise, std::byte{0});
    return {value_.data(), size};
}

}  // namespace walrus::harness
