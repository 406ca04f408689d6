#include "walrus/cluster/metadata/command_codec.h"

#include "walrus/cluster/metadata/metadata_fields.h"

namespace walrus::cluster {

std::string encode(const Command& command) {
    return wire::encode(kCommandVersion, command);
}

std::string encode(const CommandResult& result) {
    return wire::encode(kResultVersion, result);
}

Result<Command> decode_command(Bytes bytes) {
    return wire::decode<Command>(1, kCommandVersion, bytes, "command");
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
