// TransactionCoordinator: Transactions, on the node that leads the metadata log.
//
// Every answer, also a refusal, goes through that log under this node's reign (cluster::Settle), so
// a node that was replaced decides nothing.  When the outcome of a command is not known the reign
// is begun anew, which fences that command.
#pragma once

#include <deque>
#include <map>
#include <memory>

#include "walrus/broker/core.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {

// On the loop.  `core` outlives it.
class TransactionCoordinator final : public Transactions {
public:
    static constexpr std::int64_t kMaxTimeoutMs = 900'000;
    static constexpr std::uint64_t kIdleMs = 604'800'000;  // Then a name is forgotten.

    explicit TransactionCoordinator(Core& core) : core_(core) {}

    void init(Transactor who, std::int64_t timeout_ms, Done done) override;
    void add(Transactor who, const std::vector<TopicPartition>& places, Done done) override;
    void add_offsets(Transactor who, std::string group, const std::vector<OffsetCommit>& offsets,
                     Done done) override;
    void end(Transactor who, bool commits, Done done) override;
    void hold_commits(std::optional<std::uint64_t> hold_ms, Stamped done) override;

    // transaction_views.cc
    std::optional<Places> unstable(const std::string& group) const override;
    std::vector<std::string> names() const override;
    std::optional<TransactionDescription> describe(const std::string& name) const override;
    std::string_view name_of(std::int64_t producer) const override;

    // This node leads the metadata log, or no longer, or is closed.  What waits is told to come
    // again.
    void reset();

private:
    enum class Stage : std::uint8_t { kLoading, kUnused, kReigning };
    struct Request {
        // `fresh`: a producer id, for who takes_producer and needs one.
        std::function<ErrorCode(Transaction&, cluster::ProducerId fresh)> rule;
        Done done = [](ErrorCode, const Transactor&) {};
        bool takes_producer = false;
        bool commits = false;
        std::vector<cluster::CursorCommit> offsets = {};  // That it brings.
        bool is_accepted = false;                         // An end that waits for its markers.
        std::uint64_t came_ms = 0;
    };
    // A name with an unfinished transaction, or with requests.
    struct Active {
        Transaction kept;  // As the metadata has it.
        std::deque<Request> requests = {};
        bool is_busy = false;  // A command or markers are under way.
        std::size_t markers_left = 0;
        std::uint64_t deadline_ms = 0;  // Of what is ongoing, by the loop's clock.
    };

    // The callback, unless there was a reset() by then.
    template <class Callback>
    auto in_reign(Callback callback) {
        return
            [alive = std::weak_ptr(alive_), callback = std::move(callback)](const auto&... told) {
                if (!alive.expired()) callback(told...);
            };
    }
    bool is_here() const;
    void claim_reign();
    void begin_reign(cluster::Index version);
    Active& activate(const std::string& name);
    void submit(const std::string& name, Request request);
    void go_on(const std::string& name);
    void go_on_with_all();
    void run(const std::string& name, cluster::ProducerId fresh);
    void answer_first(const std::string& name, ErrorCode error);
    // `then` is told whether there was room for it.
    void keep(const std::string& name, Transaction next, std::vector<cluster::CursorCommit> offsets,
              std::function<void(bool)> then);
    void write_marker(const std::string& name, cluster::TopicId partition);
    void on_marker(const std::string& name);
    void watch_the_clock();
    void look_at(const std::string& name);
    void forget_idle();

    Core& core_;
    Stage stage_ = Stage::kLoading;
    cluster::Index reign_ = 0;        // Version of kTransactionReignNote.
    cluster::Index last_commit_ = 0;  // The command that decided it.
    std::uint64_t held_until_ms_ = 0;
    std::map<std::string, Active> active_;
    bool is_watching_ = false;
    std::shared_ptr<const int> alive_ = std::make_shared<int>();
};

}  // namespace walrus::broker
