#include "harness/gate/revisions/anchor.h"

#include <fmt/format.h>

#include "harness/gate/revisions/repository.h"

namespace walrus::harness {
namespace {

// Returns the newest commit of the range that has a Perf-Anchor line.
std::optional<Commit> marked_anchor(const Repository& repository, const std::string& range) {
    const auto found =
        repository.log({"-1", "--date-order", "--basic-regexp", "--grep=^Perf-Anchor:", range});
    return found && !found->empty() ? std::optional(found->front()) : std::nullopt;
}

}  // namespace

Result<Anchor> find_anchor(const BuildOptions& options, const std::string& typed, const Build& base,
                           const Build& head,
                           const std::function<void(const std::string&)>& progress) {
    Anchor anchor;
    if (head.commit.empty() && typed.empty()) return anchor;
    if (head.commit.empty()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--anchor needs a commit as the head, but {} is a path; pass "
                                 "commits, or run a second gate against the older build",
                                 head.typed)};
    }
    const Repository repository(options.repository);
    std::optional<Commit> commit;
    if (!typed.empty()) {
        const auto named = repository.commit(typed);
        if (!named) return Error{named.error().code, "--anchor: " + named.error().message};
        commit = *named;
    }
    const auto marked = marked_anchor(repository, (commit ? commit->id + ".." : "") + head.commit);
    if (marked) commit = marked;
    if (!commit && repository.is_shallow()) {
        anchor.problem =
            "the clone is shallow, so the gate cannot see a Perf-Anchor line in older commits; "
            "fetch the full history, or pass --no-anchor";
    }
    if (!commit) return anchor;
    const auto moved = base.commit.empty()
                           ? std::nullopt
                           : marked_anchor(repository, base.commit + ".." + head.commit);
    if (moved && moved->id == commit->id) {
        anchor.notes.push_back(
            fmt::format("this change moves the anchor to {} ({}), which accepts all earlier losses",
                        commit->id, commit->subject));
    }
    if (commit->id == base.commit || commit->id == head.commit) return anchor;
    progress(fmt::format("{}: building the anchor", commit->id));
    const Builder builder(options);
    auto built = builder.resolve(commit->id, "");
    if (!built) {
        anchor.problem = fmt::format(
            "the gate cannot compare with the anchor; move it with a Perf-Anchor line in a commit "
            "message, or pass --no-anchor: {}",
            built.error().message);
        return anchor;
    }
    if (!marked) built->typed = typed;
    anchor.accepted = accumulated(read_accepted(builder.messages(*built, head)));
    anchor.build = std::move(*built);
    return anchor;
}

}  // namespace walrus::harness
