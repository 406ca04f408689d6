#include "harness/gate/meter.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/block_device.h"
#include "harness/metrics/machine.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/quiet.h"
#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

// Servers make their files ready when they are left alone for a moment; a log that has been open
// for a while has done that.
constexpr std::uint64_t kCalmNs = 200'000'000;
constexpr std::uint64_t kLongestRestNs = 1'000'000'000;

// Until nothing was written for a moment, as far as others let it come to that.
void rest(const BlockDevice& device) {
    PacedClock& clock = machine_clock();
    const std::uint64_t until_ns = clock.monotonic_ns() + kLongestRestNs;
    for (bool calm = false; !calm && clock.monotonic_ns() < until_ns;) {
        const DeviceCounters before = device.counters();
        clock.wait_until(clock.monotonic_ns() + kCalmNs);
        calm = (device.counters() - before).writes == 0;
    }
}

// One of both, in the order in which they take turns.
struct Contender {
    const GateRow& row;
    const Build& build;
    const char* name;
    Half& half;
    std::unique_ptr<Side> side = {};
};

bool take_turn(Contender& contender, std::uint64_t warmup_ns, std::uint64_t duration_ns) {
    auto reading = contender.side->turn(warmup_ns, duration_ns);
    if (reading) {
        contender.half.turns.push_back(std::move(*reading));
    } else {
        contender.half.status = std::move(reading).error();
    }
    return contender.half.status.has_value();
}

bool take_turns(const std::array<Contender*, 2>& contenders, const Row& row) {
    const std::uint32_t turns = turns_of(row);
    for (std::uint32_t turn = 0; turn < turns; ++turn) {
        const std::uint64_t warmup_ns =
            turn == 0 ? row.workload.warmup_ns : warmup_between_turns_ns(row);
        for (const std::size_t place : {turn % 2, 1 - turn % 2}) {
            if (!take_turn(*contenders[place], warmup_ns, row.workload.duration_ns / turns)) {
                return false;
            }
        }
    }
    return true;
}

}  // namespace

bool Half::is_empty() const {
    return std::ranges::all_of(turns, &Reading::is_empty);
}

double TakenPair::ratio() const {
    std::vector<double> ratios;
    for (std::size_t i = 0; i < std::min(base.turns.size(), head.turns.size()); ++i) {
        ratios.push_back(head.turns[i].figure / base.turns[i].figure);
    }
    return median(std::move(ratios));
}

PairedFigures TakenPair::figures() const {
    std::vector<PairedFigures> turns;
    for (std::size_t i = 0; i < std::min(base.turns.size(), head.turns.size()); ++i) {
        turns.push_back({.base = base.turns[i].figure, .head = head.turns[i].figure});
    }
    return paired_figures(turns, ratio());
}

void write_back(const std::string& directory) {
    const auto opened = open_file(directory, O_RDONLY);
    if (opened) ::syncfs(opened->get());
}

TakenPair Meter::take(const GateRow& row, const Build& base, const Build& head,
                      const PairPlan& plan) {
    TakenPair pair;
    GateRow plain = row;  // Only heads are ever slowed down.
    plain.slower_percent = 0;
    Contender of_base{.row = plain, .build = base, .name = "base", .half = pair.base};
    Contender of_head{.row = row, .build = head, .name = "head", .half = pair.head};
    std::array<Contender*, 2> contenders = {&of_base, &of_head};
    if (plan.head_first) std::ranges::reverse(contenders);
    const SideTools tools{.workspace = workspace_, .jobs = jobs_, .taker = taker_};
    for (Contender* contender : contenders) {
        auto side = start_side({.row = contender->row,
                                .build = contender->build,
                                .seed = plan.seed,
                                .label = plan.label + "-" + contender->name},
                               tools);
        if (!side) {
            contender->half.status = std::move(side).error();
            return pair;
        }
        contender->side = std::move(*side);
    }
    if (!is_engine(row.system) && is_one_window(row.row)) rest(workspace_.device());
    const Activity begin = observe_activity(workspace_.device(), ::getpid());
    const bool taken = take_turns(contenders, row.row);
    if (taken && pair.base.is_empty() && pair.head.is_empty())
        pair.base.status = Error{Errc::kTimeout, kNothingMeasured};
    const Activity end = observe_activity(workspace_.device(), ::getpid());
    if (taken) pair.disturbance = disturbance(activity_between(begin, end));
    for (Contender* contender : contenders) contender->side.reset();
    write_back(workspace_.data());
    return pair;
}

}  // namespace walrus::harness
