#include "harness/streams/generator_pool.h"

#include <algorithm>
#include <future>
#include <utility>

namespace walrus::harness {
namespace {

void raise_each(std::vector<std::int64_t>& values, const std::vector<std::int64_t>& minimums) {
    values.resize(std::max(values.size(), minimums.size()));
    for (std::size_t i = 0; i < minimums.size(); ++i) values[i] = std::max(values[i], minimums[i]);
}

class GeneratorPool final : public LoadGenerator {
public:
    explicit GeneratorPool(std::vector<std::unique_ptr<LoadGenerator>> members)
        : members_(std::move(members)) {}

    Status start(const GeneratorPlan& plan, const std::string& payload_file) override {
        producers_ = producer_count(plan.workload);
        return first_error(on_all<Status>([&](std::uint32_t index) {
            GeneratorPlan share = plan;
            share.index = index;
            share.count = static_cast<std::uint32_t>(members_.size());
            return members_[index]->start(share, payload_file);
        }));
    }

    Status begin_phase(const StreamPhase& phase) override {
        return first_error(on_all<Status>(
            [&](std::uint32_t index) { return members_[index]->begin_phase(phase); }));
    }

    Result<GeneratorStatus> status(bool throttles) override {
        GeneratorStatus total;
        for (const auto& member : members_) {
            auto status = member->status(throttles);
            if (!status) return status;
            total.add(*status);
        }
        return total;
    }

    Result<GeneratorPositions> positions() override {
        GeneratorPositions total;
        for (const auto& member : members_) {
            auto positions = member->positions();
            if (!positions) return positions;
            raise_each(total.acknowledged, positions->acknowledged);
            raise_each(total.consumed, positions->consumed);
        }
        return total;
    }

    Result<PhaseTally> end_phase() override {
        const auto tallies = on_all<Result<PhaseTally>>(
            [&](std::uint32_t index) { return members_[index]->end_phase(); });
        WALRUS_RETURN_IF_ERROR(first_error(tallies));
        PhaseTally total;
        for (const auto& tally : tallies) total.add(*tally);
        return total;
    }

    Result<GeneratorRecord> finish() override {
        const auto records = on_all<Result<GeneratorRecord>>(
            [&](std::uint32_t index) { return members_[index]->finish(); });
        WALRUS_RETURN_IF_ERROR(first_error(records));
        GeneratorRecord total;
        for (std::size_t producer = 0; producer < producers_; ++producer) {
            const Journal& journal = records[producer % records.size()]->journal;
            if (producer / records.size() >= journal.size()) {
                return Error{Errc::kCorruption, "a worker did not report all of its producers"};
            }
            total.journal.push_back(journal[producer / records.size()]);
        }
        for (const auto& record : records) {
            total.consumed.insert(total.consumed.end(), record->consumed.begin(),
                                  record->consumed.end());
        }
        return total;
    }

    std::uint64_t clock_error_ns() const override {
        std::uint64_t error_ns = 0;
        for (const auto& member : members_) error_ns = std::max(error_ns, member->clock_error_ns());
        return error_ns;
    }

private:
    // Calls all members in parallel, so that a slow one does not make the others wait.
    template <class Reply, class Call>
    std::vector<Reply> on_all(const Call& call) {
        std::vector<std::future<Reply>> pending;
        pending.reserve(members_.size());
        for (std::uint32_t index = 0; index < members_.size(); ++index) {
            pending.push_back(std::async(std::launch::async, call, index));
        }
        std::vector<Reply> replies;
        replies.reserve(pending.size());
        for (std::future<Reply>& reply : pending) replies.push_back(reply.get());
        return replies;
    }

    template <class Reply>
    static Status first_error(const std::vector<Reply>& replies) {
        for (const Reply& reply : replies) {
            if (!reply) return reply.error();
        }
        return {};
    }

    std::vector<std::unique_ptr<LoadGenerator>> members_;
    std::uint64_t producers_ = 0;
};

}  // namespace

std::unique_ptr<LoadGenerator> make_generator_pool(
    std::vector<std::unique_ptr<LoadGenerator>> members) {
    return std::make_unique<GeneratorPool>(std::move(members));
}

}  // namespace walrus::harness
