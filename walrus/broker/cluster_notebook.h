// ClusterNotebook: a Notebook whose texts are notes of the metadata.
#pragma once

#include "walrus/broker/outcomes.h"
#include "walrus/broker/proposer.h"
#include "walrus/cluster/metadata/metadata_size.h"

namespace walrus::broker {

// On the loop.  Both outlive it.
class ClusterNotebook final : public Notebook {
public:
    ClusterNotebook(Core& core, Proposer& proposer) : core_(core), proposer_(proposer) {}

    // Its own registration stands behind all that was agreed on before this run.
    std::uint64_t edition() const override {
        const cluster::Node* const self = core_.state().node(core_.self());
        return self != nullptr && self->boot == core_.member->self().boot
                   ? core_.state().applied_index()
                   : 0;
    }

    std::string_view read(std::string_view name) const override {
        return core_.state().note(name).text;
    }

    std::vector<std::string> names(const std::string& prefix) const override {
        std::vector<std::string> found;
        const auto& notes = core_.state().data().notes;
        for (auto at = notes.lower_bound(prefix);
             at != notes.end() && at->first.starts_with(prefix); ++at)
            found.push_back(at->first.substr(prefix.size()));
        return found;
    }

    std::uint64_t version(std::string_view name) const override {
        return core_.state().note(name).version;
    }
    std::uint64_t metadata_limit_bytes() const override {
        return cluster::metadata_limit_bytes(core_.state().data());
    }

    void write(std::string name, Edit edit, StatusCallback done) override {
        auto edit_one = [this, name, edit = std::move(edit)]() -> Result<Texts> {
            Result<std::string> text = edit(read(name));
            if (!text) return text.error();
            return Texts{{name, *std::move(text)}};
        };
        write_all(std::move(name), std::move(edit_one), std::move(done));
    }
    void write_all(std::string guard, std::function<Result<Texts>()> edit,
                   StatusCallback done) override {
        auto make = [this, guard, edit = std::move(edit)]() -> Result<cluster::CommandBody> {
            Result<Texts> texts = edit();
            if (!texts) return texts.error();
            WALRUS_ASSERT(texts->contains(guard));
            cluster::SetNotes command;
            for (auto& [name, text] : *texts) {
                if (text.size() > cluster::kMaxNoteBytes)
                    return Error{Errc::kTooLarge, name + ": the cluster keeps " +
                                                      std::to_string(cluster::kMaxNoteBytes) +
                                                      " bytes of it at most"};
                command.notes.push_back({name, std::move(text)});
                if (name == guard) command.notes.back().expect_version = version(name);
            }
            return cluster::CommandBody(std::move(command));
        };
        // A second edit of the first edit's result would report that there was nothing to delete,
        // or would undo a later change.
        proposer_.propose_at_most_once(
            std::move(make),
            [guard, done = std::move(done)](const Result<cluster::CommandResult>& result) {
                if (!result) return done(result.error());
                done(result->applied() ? Status() : command_error(guard, result->outcome));
            });
    }
    void read_barrier(StatusCallback done) override {
        read_barrier_until(core_.loop.now_ms() + core_.options.patience_ms, std::move(done));
    }

private:
    // Repeats the barrier until it succeeds and this run of the broker is registered.
    void read_barrier_until(std::uint64_t deadline_ms, StatusCallback done) {
        constexpr std::uint64_t kBarrierRetryMs = 10;
        if (core_.is_closed) return done(broker_closed());
        if (core_.loop.now_ms() >= deadline_ms)
            return done(Error{Errc::kTimeout,
                              "this broker cannot reach the controller, so its metadata may be "
                              "outdated; retry, or run `walrus-cli cluster status`"});
        core_.member->read_barrier(
            [this, deadline_ms, done = std::move(done)](const Status& status) {
                if (status && edition() != 0) return done(status);
                core_.later([this, deadline_ms, done] { read_barrier_until(deadline_ms, done); },
                            kBarrierRetryMs);
            });
    }

    Core& core_;
    Proposer& proposer_;
};

}  // namespace walrus::broker
