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

// Runs one turn, and returns false if the build failed.  A turn waits for every record that it
// sends, so it is empty only if the harness sent none.  Such a turn is repeated.
bool take_turn(Contender& contender, std::uint64_t duration_ns) {
    constexpr int kMaxAttempts = 10;
    const Row& row = contender.row.row;
    for (int left = is_one_window(row) ? kMaxAttempts : 1; left > 0; --left) {
        const auto reading = contender.side->turn(duration_ns);
        if (!reading) {
            contender.half.status = reading.error();
            return false;
        }
        if (contender.half.add(row, *reading)) break;
    }
    return true;
}

bool warm_up_side(Contender& contender) {
    const Row& row = contender.row.row;
    if (!is_one_window(row) || row.workload.warmup_ns == 0) return true;
    const auto reading = contender.side->turn(row.workload.warmup_ns);
    if (!reading) contender.half.status = reading.error();
    return reading.has_value();
}

bool take_turns(const std::array<Contender*, 2>& contenders, const Row& row) {
    // A build that is far too slow for the load ends the pair early, to leave time for a verdict.
    const auto has_overrun = [&](const Contender* contender) {
        constexpr std::uint64_t kAllowanceNs = 5'000'000'000;
        return contender->half.total.measured.write.window_ns >
               4 * row.workload.duration_ns + kAllowanceNs;
    };
    const std::uint32_t turns = turns_of(row);
    for (std::uint32_t turn = 0; turn < turns && std::ranges::none_of(contenders, has_overrun);
         ++turn) {
        for (const std::size_t place : {turn % 2, 1 - turn % 2}) {
            if (turn == 0 && !warm_up_side(*contenders[place])) return false;
            if (!take_turn(*contenders[place], row.workload.duration_ns / turns)) return false;
        }
    }
    for (Contender* contender : contenders) {
        if (contender->half.turns.empty())
            contender->half.status = Error{Errc::kTimeout, kNothingMeasured};
    }
    return true;
}

}  // namespace

bool Half::add(const Row& row, const Reading& turn) {
    const auto figure = gate_figure(row, turn, GateMetric::kMain);
    if (!figure) return false;
    if (turns.empty()) {
        total = turn;
    } else {
        total.add(turn);
    }
    turns.push_back(*figure);
    return true;
}

std::optional<PairedFigures> TakenPair::figures(const Row& row, GateMetric metric) const {
    const auto of_base = gate_figure(row, base.total, metric);
    const auto of_head = gate_figure(row, head.total, metric);
    if (!of_base || !of_head) return std::nullopt;
    return PairedFigures{.base = *of_base, .head = *of_head};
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
    const Activity end = observe_activity(workspace_.device(), ::getpid());
    if (taken) pair.disturbance = disturbance(activity_between(begin, end));
    for (Contender* contender : contenders) contender->side.reset();
    write_back(workspace_.data());
    return pair;
}

}  // namespace walrus::harness
