#include "walrus/broker/upgrade/group_offsets.h"

namespace walrus::broker {

void GroupOffsets::apply(const OffsetRecord& record) {
    const std::string& name = record.name;
    switch (record.kind) {
        case OffsetRecordKind::kCommit:
            for (const OffsetCommit& at : record.offsets)
                groups[name][{at.topic, at.partition}] = at.committed;
            return;
        case OffsetRecordKind::kForgetGroup:
            groups.erase(name);
            images.erase(name);
            return;
        case OffsetRecordKind::kForgetTopic:
            for (auto& [group, positions] : groups)
                positions.erase(positions.lower_bound({name, 0}),
                                positions.upper_bound({name, INT32_MAX}));
            std::erase_if(groups, [](const auto& group) { return group.second.empty(); });
            return;
        case OffsetRecordKind::kImage:
            images[name] = record.image;
            if (record.image.empty()) images.erase(name);
            return;
        case OffsetRecordKind::kForgetOffsets:
            for (const OffsetCommit& at : record.offsets)
                groups[name].erase({at.topic, at.partition});
            if (groups[name].empty()) groups.erase(name);
    }
}

}  // namespace walrus::broker
