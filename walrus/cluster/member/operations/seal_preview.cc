#include "walrus/cluster/member/operations/seal_preview.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/cluster/member/field_codec.h"
#include "walrus/records/batch_fields.h"

namespace walrus::member {

constexpr std::uint8_t kSealPreviewVersion = 1;

template <class Io>
void fields(Io& io, wire::Like<Io, PreviewRange>& v) {
    io(v.first_segment, v.last_segment, v.is_compacted, v.first, v.end, v.brokers, v.outcome);
}
template <class Io>
void fields(Io& io, wire::Like<Io, SealPreview>& v) {
    io(v.brokers, v.ranges, v.omitted_ranges);
}

void SealPreview::add(PreviewRange range) {
    if (range.first >= range.end) return;
    PreviewRange* const last = ranges.empty() ? nullptr : &ranges.back();
    if (last != nullptr && last->end == range.first && last->outcome == range.outcome &&
        last->is_compacted == range.is_compacted && last->brokers == range.brokers) {
        last->last_segment = range.last_segment;
        last->end = range.end;
    } else if (ranges.size() < kMaxRanges) {
        ranges.push_back(std::move(range));
    } else {
        ++omitted_ranges;
    }
}

std::string encode(const SealPreview& preview) {
    return wire::encode(kSealPreviewVersion, preview);
}

Result<SealPreview> decode_seal_preview(std::string_view bytes) {
    return decode_spoken<SealPreview>(kSealPreviewVersion, bytes, "preview of an unclean seal");
}

std::string unclean_seal_command(const std::string& partition,
                                 const std::vector<cluster::NodeId>& brokers) {
    // Partition 2 of "orders" is named "orders/2", and partition 0 is named "orders".
    const std::size_t slash = partition.find('/');
    std::string command =
        fmt::format("walrus-cli cluster unclean-seal {} --partition {}", partition.substr(0, slash),
                    slash == std::string::npos ? "0" : partition.substr(slash + 1));
    for (const cluster::NodeId broker : brokers) command += fmt::format(" --broker {}", broker);
    return command + " --reason TEXT";
}

}  // namespace walrus::member
