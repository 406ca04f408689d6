// Commands and their results as bytes: what the metadata log carries.  Layout: spec/metadata.md.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/cluster/metadata/command.h"

namespace walrus::cluster {

// The first byte of every command.  The log outlives the program: other fields of an existing
// command are another version, a new command goes to the end of CommandBody, and all versions are
// read for ever.  A node that does not know a version would make another state of the same log, so
// a newer version needs a new cluster version and is written only from then on (cluster_version.h).
inline constexpr std::uint8_t kCommandVersion = 4;
// Only a command with a `config_version`, which needs cluster version 7, is written in this
// version.
inline constexpr std::uint8_t kConditionalCommandVersion = 5;
// Only a command that needs cluster version 8 is written in this version.  Commands share fields
// with snapshots, so the versions 6 and 7 are skipped.
inline constexpr std::uint8_t kBackupCommandVersion = 8;
// Only a command with a field that needs cluster version 9 is written in this version.
inline constexpr std::uint8_t kCommandVersion9 = 9;
inline constexpr std::uint8_t kResultVersion = 1;

std::string encode(const Command& command);
std::string encode(const CommandResult& result);

// kCorruption: not exactly one value of a known version.  What decodes from kCommandVersion
// encodes to the same bytes.
Result<Command> decode_command(Bytes bytes);
// Returns the id of an encoded command without decoding its body, or no id if it is too short.
CommandId peek_command_id(Bytes bytes);
Result<CommandResult> decode_command_result(Bytes bytes);

}  // namespace walrus::cluster
