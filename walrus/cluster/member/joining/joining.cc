// Making members: the first of a cluster, and those that join.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "walrus/cluster/member/joining/first_member.h"
#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/settings.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kAskAgainMs = 200;
// Slow DNS lookups extend the join timeout by at most this much.
constexpr std::uint64_t kMaxDnsWaitMs = 60'000;

std::uint64_t draw(Random& random) {
    std::uint64_t number = 0;
    while (number == 0) number = random.next();
    return number;
}

// One attempt to join; keeps itself alive by its callbacks.
class Joiner : public std::enable_shared_from_this<Joiner> {
public:
    Joiner(MemberOptions options, std::vector<std::string> addresses, net::Loop& loop,
           net::Transport& transport, std::function<void(Status)> done)
        : options_(std::move(options)),
          addresses_(std::move(addresses)),
          loop_(loop),
          transport_(transport),
          done_(std::move(done)) {}

    void start() {
        if (const Status prepared = prepare(); !prepared) return finish(prepared);
        deadline_ms_ = loop_.now_ms() + options_.join_timeout_ms;
        latest_deadline_ms_ = deadline_ms_ + kMaxDnsWaitMs;
        last_error_ = {Errc::kTimeout, "no broker responded"};
        ask(addresses_.front());
    }

private:
    Status prepare() {
        WALRUS_RETURN_IF_ERROR(check(options_));
        Result<std::optional<MemberFile>> found =
            read_member_file(*options_.env, options_.directory);
        if (!found) return std::move(found).error();
        if (!*found) {
            WALRUS_RETURN_IF_ERROR(expect_unused(options_));
        } else if ((*found)->phase != MemberPhase::kJoining || (*found)->node != options_.id) {
            return Error{Errc::kAlreadyExists, options_.directory + ": contains broker " +
                                                   std::to_string((*found)->node) +
                                                   " already; use another directory"};
        } else {
            cluster_ = (*found)->cluster;
            WALRUS_RETURN_IF_ERROR(make_disk());
        }
        boot_ = draw(*options_.random);
        return {};
    }

    Status make_disk() {
        WALRUS_RETURN_IF_ERROR(write_member_file(
            *options_.env, options_.directory,
            {.phase = MemberPhase::kJoining, .cluster = cluster_, .node = options_.id}));
        auto store = replica_store::ReplicaStore::open(replica_store_options(options_, cluster_));
        if (!store) return std::move(store).error();
        disk_ = (*store)->disk();
        return (*store)->close();
    }

    void ask(const std::string& address) {
        const std::uint64_t now = loop_.now_ms();
        if (now >= deadline_ms_) return finish(last_error_);
        const JoinQuestion question{.cluster = cluster_,
                                    .node = options_.id,
                                    .boot = boot_,
                                    .disk = disk_,
                                    .peer_address = options_.peer_address,
                                    .text_address = options_.text_address,
                                    .kafka_address = options_.kafka_address,
                                    .max_cluster_version = options_.max_cluster_version};
        transport_.ask(address, encode(question),
                       std::min(deadline_ms_ - now, options_.propose_timeout_ms + 1000),
                       [self = shared_from_this(), address](const Result<std::string>& answer) {
                           self->answered(address, answer);
                       });
    }

    // The next of those that were given.
    void ask_again() {
        std::ranges::rotate(addresses_, addresses_.begin() + 1);
        loop_.after_ms(kAskAgainMs,
                       [self = shared_from_this()] { self->ask(self->addresses_.front()); });
    }

    void answered(const std::string& address, const Result<std::string>& bytes) {
        if (!bytes) {
            const Errc code = bytes.error().code;
            if (code == Errc::kUnsupported || code == Errc::kInvalidArgument)
                return finish(bytes.error());
            last_error_ = bytes.error();
            const bool is_resolving = code == Errc::kBusy;
            if (is_resolving) {
                last_error_.code = Errc::kTimeout;
                deadline_ms_ =
                    std::min(loop_.now_ms() + options_.join_timeout_ms, latest_deadline_ms_);
            }
            // A node that was named may be gone; the cluster finds another leader.
            return ask_again();
        }
        const Result<JoinAnswer> answer = decode_join_answer(*bytes);
        if (!answer) return finish(answer.error());
        using AnswerKind = JoinAnswer::Kind;
        switch (answer->kind) {
            case AnswerKind::kRefused: return finish(Error{answer->code, "join: " + answer->text});
            case AnswerKind::kNotNow:
                last_error_ = {Errc::kTimeout, "join: " + address + ": " + answer->text};
                return ask_again();
            case AnswerKind::kRedirect:
                return answer->text == address ? ask_again() : ask(answer->text);
            case AnswerKind::kMakeDisk: {
                cluster_ = answer->cluster;
                if (const Status made = make_disk(); !made) return finish(made);
                return ask(address);
            }
            case AnswerKind::kAccepted: return finish(accepted(*answer));
        }
    }

    Status accepted(const JoinAnswer& answer) {
        WALRUS_RETURN_IF_ERROR(format_raft_store(options_, cluster_, {}));
        return write_member_file(*options_.env, options_.directory,
                                 {.phase = MemberPhase::kMade,
                                  .cluster = cluster_,
                                  .node = options_.id,
                                  .peers = answer.peers,
                                  .cluster_version = answer.cluster_version});
    }

    void finish(Status status) {
        // It may destroy what this uses.
        const auto done = std::move(done_);
        done(std::move(status));
    }

    const MemberOptions options_;
    std::vector<std::string> addresses_;
    net::Loop& loop_;
    net::Transport& transport_;
    std::function<void(Status)> done_;
    std::uint64_t deadline_ms_ = 0;
    std::uint64_t latest_deadline_ms_ = 0;
    Error last_error_ = {};
    std::uint64_t cluster_ = 0;
    cluster::BootId boot_ = 0;
    cluster::DiskId disk_ = 0;
};

}  // namespace

Result<std::optional<MemberIdentity>> ClusterMember::identify(const MemberOptions& given) {
    const MemberOptions options = with_real_seams(given);
    const Result<std::optional<MemberFile>> file =
        read_member_file(*options.env, options.directory);
    if (!file) return file.error();
    if (*file && (*file)->phase == MemberPhase::kRecovering)
        return Error{Errc::kInvalidArgument, options.directory +
                                                 ": a recovery was interrupted; run `walrus-cli "
                                                 "cluster recover` again to complete it"};
    if (!*file || (*file)->phase != MemberPhase::kMade) return std::optional<MemberIdentity>();
    return std::optional(
        MemberIdentity{(*file)->current_cluster(), (*file)->node, (*file)->former_clusters()});
}

Status ClusterMember::bootstrap(const MemberOptions& options) {
    return make_first_member(options, nullptr);
}

Result<bool> ClusterMember::is_bootstrapping(const MemberOptions& given) {
    const MemberOptions options = with_real_seams(given);
    const auto file = read_member_file(*options.env, options.directory);
    if (!file) return file.error();
    return *file && (*file)->phase == MemberPhase::kBootstrapping;
}

void ClusterMember::join(const MemberOptions& options, std::vector<std::string> addresses,
                         net::Loop& loop, net::Transport& transport,
                         std::function<void(Status)> done) {
    std::make_shared<Joiner>(with_real_seams(options), std::move(addresses), loop, transport,
                             std::move(done))
        ->start();
}

}  // namespace walrus::member
