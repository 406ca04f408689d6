#include "walrus/cluster/store/copies.h"

#include <algorithm>
#include <utility>

#include "walrus/base/crc32c.h"

namespace walrus::replica_store {
namespace {

std::uint64_t length_of(const std::vector<cluster::Mark>& marks) {
    return marks.empty() ? 0 : marks.back().length;
}

std::uint64_t same_length(const std::vector<cluster::Mark>& a,
                          const std::vector<cluster::Mark>& b) {
    // Of unchained copies the lengths are all that can be compared.
    const bool unchained = !a.empty() && !b.empty() && a.back().chain == records::kUnchained &&
                           b.back().chain == records::kUnchained;
    if (unchained) return std::min(length_of(a), length_of(b));
    const auto [end, ignored] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
    return end == a.begin() ? 0 : std::prev(end)->length;
}

}  // namespace

Result<NodeCopies> read_copies(Options options) {
    const auto identity = ReplicaStore::identify(options);
    if (!identity) return identity.error();
    options.cluster = identity->cluster;
    options.node = identity->node;
    options.reads_everything = true;
    auto store = ReplicaStore::open(std::move(options));
    if (!store) return store.error();
    NodeCopies node{.identity = *identity, .copies = {}};
    for (const auto& [key, copy] : (*store)->take_restored()) {
        std::vector<cluster::Mark>& marks = node.copies[key];
        if (copy.tail.empty() && copy.trusted.length > 0) marks.push_back(copy.trusted);
        for (const cluster::BatchHeader& batch : copy.tail) marks.push_back(batch.end);
    }
    WALRUS_RETURN_IF_ERROR((*store)->close());
    return node;
}

std::vector<CopyPair> compare_copies(std::span<const NodeCopies> nodes) {
    std::map<cluster::SegmentKey, std::vector<const NodeCopies*>> holders;
    for (const NodeCopies& node : nodes) {
        for (const auto& [key, marks] : node.copies) holders[key].push_back(&node);
    }
    std::vector<CopyPair> pairs;
    for (const auto& [key, of_segment] : holders) {
        const auto by_length = [&segment = key](const NodeCopies* node) {
            return length_of(node->copies.at(segment));
        };
        const NodeCopies* longest = *std::ranges::max_element(of_segment, {}, by_length);
        for (const NodeCopies* other : of_segment) {
            if (other == longest) continue;
            pairs.push_back(
                {.key = key,
                 .first = longest->identity.node,
                 .second = other->identity.node,
                 .first_length = by_length(longest),
                 .second_length = by_length(other),
                 .same_length = same_length(longest->copies.at(key), other->copies.at(key))});
        }
    }
    return pairs;
}

}  // namespace walrus::replica_store
