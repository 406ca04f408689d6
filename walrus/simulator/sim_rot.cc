// Bits of a simulated disk that turn over long after they were written.
//
// Only what the disk has had for a while rots here: bytes that were there at two earlier looks, in
// a file that one process wrote to between all of them.  The last frame of a log is left alone:
// damage there is what a torn write leaves, which no single copy can tell from it.  Behind a power
// cut the last frame may be an old one, since what came after it may be gone.
#include <algorithm>
#include <optional>
#include <utility>

#include "walrus/simulator/sim_cluster.h"

namespace walrus::testing {
namespace {

constexpr std::uint64_t kBetweenLooksNs = kSecondNs;
// Of a frame's header in a file that is used again, this much may be as it was there before.
constexpr std::ptrdiff_t kFrameHeader = 64;

SimCluster::Contents contents_of(const SimEnv& disk) {
    SimCluster::Contents contents;
    for (const std::string& path : disk.files()) {
        if (auto bytes = disk.read_file(path)) contents.emplace(path, *std::move(bytes));
    }
    return contents;
}

// Of `before`, the files that are others now: what stands before all that was written since. Behind
// it there may be bytes of the last frame that are as they were, in a file that is used again.
SimCluster::Contents written_since(const SimCluster::Contents& before, const SimEnv& disk) {
    SimCluster::Contents still;
    for (const auto& [path, was] : before) {
        const auto now = disk.read_file(path);
        if (!now || *now == was) continue;
        auto end = std::ranges::mismatch(was, *now).in1;
        end -= std::min<std::ptrdiff_t>(end - was.begin(), kFrameHeader);
        still.emplace(path, std::vector(was.begin(), end));
    }
    return still;
}

// A bit of a byte that is not zero; most of a file is space prepared for later.
struct Spot {
    std::string path;
    std::uint64_t bit = 0;
};

std::optional<Spot> any_spot(const SimCluster::Contents& contents, Random& random) {
    if (contents.empty()) return {};
    auto file = contents.begin();
    std::advance(file, static_cast<std::ptrdiff_t>(random.below(contents.size())));
    const std::vector<std::byte>& bytes = file->second;
    const std::uint64_t begin = bytes.empty() ? 0 : random.below(bytes.size());
    for (std::uint64_t i = 0; i < bytes.size(); ++i) {
        const std::uint64_t at = (begin + i) % bytes.size();
        if (bytes[at] != std::byte{0}) return Spot{file->first, at * 8 + random.below(8)};
    }
    return {};
}

}  // namespace

// Looks now, and twice more; then the damage.
void SimCluster::rot(Member& member) {
    const raft::NodeId id = member.host->address();
    schedule_.after(kBetweenLooksNs, [this, id, starts = member.starts,
                                      first = contents_of(member.host->disk()),
                                      random = SeededRandom(fault_random_.next())] {
        if (calm_ || members_.at(id).retired) return;
        Contents second = written_since(first, members_.at(id).host->disk());
        schedule_.after(kBetweenLooksNs,
                        [this, id, starts, second = std::move(second), random]() mutable {
                            Member& late = members_.at(id);
                            if (late.starts == starts) rot_now(late, second, random);
                        });
    });
}

void SimCluster::rot_now(Member& member, const Contents& old, Random& random) {
    if (calm_ || member.retired || !may_replace(member)) return;
    SimHost& host = *member.host;
    if (!host.up()) return;
    host.crash({CrashKind::kKill, Unsynced::kKeep, random.next()});
    const std::optional<Spot> spot = any_spot(written_since(old, host.disk()), random);
    if (!spot) return;
    count(SimFault::kBitFlip);
    // A start now, while nothing else is being replaced, finds most of what counts.
    host.disk().set_capacity(~std::uint64_t{0});
    host.disk().flip_bit(spot->path, spot->bit);
    const Status started = start_process(member);
    // Space that was given back, what can be made anew, or what a start need not look at: a file
    // that has its index.  A later start without that index will refuse.
    member.rotten = started.has_value();
    if (started) return;
    if (started.error().code != Errc::kCorruption) {
        return fail("a flipped bit in " + spot->path + ": " + started.error().to_string());
    }
    ++result_.refused;
    replace(member);
}

// The node stays down until what it holds is somewhere else, and is replaced then.
void SimCluster::refused_later(Member& member) {
    if (!may_replace(member)) return start_later(member.host->address());
    ++result_.refused;
    replace(member);
}

}  // namespace walrus::testing
