#include "harness/resilience/crash_points/numbered_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <span>

#include "harness/driver/settings.h"
#include "harness/workload/payload.h"

namespace walrus::harness {

std::uint64_t NumberedRecords::size_of(std::uint64_t number) const {
    // Every check reads all records, so large ones become rare after the first few.
    constexpr std::uint64_t kVariedRecords = 32;
    constexpr std::uint64_t kLargeInterval = 37;
    constexpr std::array<std::uint64_t, 7> kSizes = {200, 64, 10'000, 700, UINT64_MAX, 100, 4'096};
    const bool is_varied = number < kVariedRecords || number % kLargeInterval == 0;
    return std::min(max_bytes, is_varied
                                   ? kSizes[number % kSizes.size()]
                                   : kPayloadHeaderBytes + SeededRandom(seed + number).below(200));
}

std::string NumberedRecords::value_of(std::uint64_t number) const {
    std::string value(size_of(number), 0);
    SeededRandom random(seed + number);
    for (char& byte : value) byte = static_cast<char>(random.next());
    seal_payload(std::as_writable_bytes(std::span(value)), {.sequence = number, .run_id = seed});
    return value;
}

std::uint64_t NumberedRecords::identify(Bytes value) const {
    RecordIdentity identity;
    const bool is_intact =
        inspect_payload(value, identity) == PayloadState::kIntact && identity.run_id == seed;
    return is_intact ? identity.sequence : kCorruptRecord;
}

std::uint64_t burst_end(std::uint64_t number) {
    constexpr std::uint64_t kPeriod = 12;
    constexpr std::uint64_t kSingles = 9;
    return number % kPeriod < kSingles ? number + 1 : number - number % kPeriod + kPeriod;
}

std::optional<Symptom> check_records(const RecordNumbers& acknowledged, const RecordNumbers& read,
                                     const std::vector<std::string>& allowed) {
    std::optional<Symptom> worst;
    const auto report = [&](const char* name, std::string text) {
        if (!worst && std::ranges::count(allowed, name) == 0) worst = {name, std::move(text)};
    };
    const std::set<std::uint64_t> present(read.begin(), read.end());
    RecordNumbers lost = acknowledged;
    std::erase_if(lost, [&](std::uint64_t number) { return present.contains(number); });
    if (!lost.empty()) {
        report("lost-write",
               fmt::format("loses {} of {} acknowledged records", format_count(lost.size()),
                           format_count(acknowledged.size())));
    }
    if (present.contains(kCorruptRecord))
        report("corrupt", "returns a record that was never appended");
    const std::set<std::uint64_t> promised(acknowledged.begin(), acknowledged.end());
    std::set<std::uint64_t> seen;
    std::uint64_t newest = 0;
    for (const std::uint64_t number : read) {
        if (number == kCorruptRecord) continue;
        if (!seen.insert(number).second) {
            report("duplicate", fmt::format("returns record {} twice", number));
        } else if (promised.contains(number) && burst_end(number) <= newest) {
            report("nonmonotonic-poll",
                   fmt::format("returns record {} after record {}", number, newest));
        }
        newest = std::max(newest, number);
    }
    return worst;
}

}  // namespace walrus::harness
