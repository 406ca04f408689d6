#include "walrus/cluster/store/run_note.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/env/whole_file.h"

namespace walrus::replica_store {
namespace {

constexpr const char* kFile = "running";

}  // namespace

Result<RunNote> read_run_note(env::Env& env, const std::string& store) {
    const auto text = env::read_or_empty(env, env::join_path(store, kFile));
    if (!text) return text.error();
    RunNote note;
    bool is_first = true;
    for (std::string_view rest = *text; !rest.empty();) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
        if (std::exchange(is_first, false))
            note.run = line;
        else if (const std::optional<StreamName> stream = parse_topic_name(line))
            note.lacking.push_back(*stream);
    }
    std::ranges::sort(note.lacking);
    return note;
}

Status write_run_note(env::Env& env, const std::string& store, const RunNote& note) {
    std::string text = note.run + '\n';
    for (const StreamName& stream : note.lacking) text += topic_name(stream) + '\n';
    return env::replace_whole(env, store, kFile, text);
}

}  // namespace walrus::replica_store
