#include "walrus/cluster/metadata/command_codec.h"

#include "walrus/cluster/metadata/metadata_fields.h"

namespace walrus::cluster {
namespace {

bool has_config_version(const CommandBody& body) {
    if (const auto* drop = std::get_if<DropSegments>(&body)) return drop->config_version != 0;
    if (const auto* set = std::get_if<SetCompacted>(&body)) return set->config_version != 0;
    if (const auto* move = std::get_if<OffloadSegments>(&body)) return move->config_version != 0;
    const auto* const trim = std::get_if<TrimTopics>(&body);
    return trim != nullptr && std::ranges::any_of(trim->trims, [](const TopicTrim& each) {
               return each.config_version != 0;
           });
}

bool has_unstable_transactions(const CommandBody& body) {
    const auto* const commit = std::get_if<CommitObject>(&body);
    return commit != nullptr && std::ranges::any_of(commit->appends, [](const RemoteAppend& each) {
               return each.unstable_transactions.has_value();
           });
}

bool needs_backup_version(const CommandBody& body) {
    if (const auto* set = std::get_if<SetCompacted>(&body))
        return set->is_copy || set->compacted.uncompacted_from;
    if (const auto* move = std::get_if<OffloadSegments>(&body))
        return !move->producer_state.empty();
    if (const auto* add = std::get_if<AddTopic>(&body)) return add->restore.has_value();
    if (const auto* commit = std::get_if<CommitObject>(&body))
        return std::ranges::any_of(commit->moves, [](const ExtentMove& move) {
            return move.trimmed || move.extent.origin != 0;
        });
    return std::holds_alternative<RestoreHistory>(body);
}

bool has_checksum(const Extent& extent) {
    return extent.checksum != 0;
}

bool has_extent_checksums(const CommandBody& body) {
    const auto in_extents = [](const auto& item) {
        return std::ranges::any_of(item.extents, has_checksum);
    };
    const auto in_move = [](const ExtentMove& move) {
        return has_checksum(move.extent) || (move.trimmed && has_checksum(*move.trimmed));
    };
    if (const auto* commit = std::get_if<CommitObject>(&body))
        return std::ranges::any_of(commit->appends, in_extents) ||
               std::ranges::any_of(commit->moves, in_move);
    const auto* const restore = std::get_if<RestoreHistory>(&body);
    return restore != nullptr && std::ranges::any_of(restore->slices, in_extents);
}

bool has_read_condition(const CommandBody& body) {
    const auto* const drop = std::get_if<DropSegments>(&body);
    return drop != nullptr && drop->read_end != Offset();
}

}  // namespace

std::string encode(const Command& command) {
    if (has_extent_checksums(command.body) || has_read_condition(command.body) ||
        has_unstable_transactions(command.body))
        return wire::encode(kCommandVersion9, command);
    if (needs_backup_version(command.body)) return wire::encode(kBackupCommandVersion, command);
    return wire::encode(
        has_config_version(command.body) ? kConditionalCommandVersion : kCommandVersion, command);
}

std::string encode(const CommandResult& result) {
    return wire::encode(kResultVersion, result);
}

Result<Command> decode_command(Bytes bytes) {
    return wire::decode<Command>(1, kCommandVersion9, bytes, "command");
}

CommandId peek_command_id(Bytes bytes) {
    wire::Reader reader(bytes);
    std::uint8_t version = 0;
    CommandId id;
    reader(version, id);
    return reader.ok() ? id : CommandId{};
}

Result<CommandResult> decode_command_result(Bytes bytes) {
    return wire::decode<CommandResult>(kResultVersion, bytes, "command result");
}

}  // namespace walrus::cluster
