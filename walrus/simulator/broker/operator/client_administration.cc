#include "walrus/simulator/broker/operator/client_administration.h"

#include <array>

#include "walrus/protocol/scram.h"
#include "walrus/simulator/broker/operator/routine.h"
#include "walrus/simulator/broker/partition_writer.h"

namespace walrus::broker_sim {
namespace {

using namespace std::string_view_literals;

constexpr const char* kGuardedTopic = "guarded";
constexpr const char* kScratchTopic = "scratch";
constexpr std::int8_t kDescribeOperation = 8;
constexpr std::int8_t kScramSha256 = 1;
constexpr auto kHasSucceeded = [](ErrorCode error, const auto&) {
    return error == ErrorCode::kNone;
};

wire::CreateAclsRequest grant(const std::string& user, std::int8_t operation) {
    return {{{kTopicResource,
              kGuardedTopic,
              wire::PatternType::kLiteral,
              {"User:" + user, "*", operation, wire::Permission::kAllow}}}};
}

void plan_acl_and_quota(Routine& routine, const std::string& name) {
    constexpr ErrorCode kDenied = ErrorCode::kTopicAuthorizationFailed;
    static const std::string kBatch =
        encode_batch({{.key = std::string(8'000, 'k')}}, testing::SimClock::kStartWallMs);
    const std::string user = "CN=" + name;
    ClientConnection& admin = routine.connect(AnyBroker());
    ClientConnection& client = routine.connect(AnyBroker{user});
    const wire::ProduceRequest write =
        produce_request(routine.cluster(), {kGuardedTopic, 0}, kBatch);
    const wire::FetchRequest read{
        .topics = {{kGuardedTopic, {{.max_bytes = 20'000}}, write.topics[0].id}}};
    const wire::AclFilter filter{.principal = "User:" + user};
    routine.change(client, write, kDenied, {3});
    routine.change(admin, grant(user, wire::kAllOperations));
    routine.await(admin, wire::DescribeAclsRequest{filter}, "a created ACL is not listed",
                  [](ErrorCode, const auto& response) { return response.resources.size() == 1; });
    routine.await(client, write, "a created ACL has no effect", kHasSucceeded, {3});
    routine.change(
        admin,
        wire::AlterClientQuotasRequest{
            {{{{"user", user}}, {{"producer_byte_rate", 4'000}, {"consumer_byte_rate", 8'000}}}}});
    // This entity takes precedence.  It is rejected below cluster version 8.
    wire::AlterableQuota per_client{{{"user", user}, {"client-id"}},
                                    {{"producer_byte_rate", 3'000},
                                     {"request_percentage", 0.5},
                                     {"controller_mutation_rate", 2}}};
    if (routine.cluster().context().one_in(2))
        routine.inspect(admin, wire::AlterClientQuotasRequest{{per_client}});
    routine.inspect(admin, wire::DescribeClientQuotasRequest());
    routine.await(client, read, "a throttled consumer gets no response", kHasSucceeded, {8});
    routine.await(client, write, "a quota has no effect",
                  [](ErrorCode, const auto& response) { return response.throttle_time_ms > 0; },
                  {.min_version = 6, .timeout_ms = 20'000});
    routine.change(admin, wire::AlterClientQuotasRequest{{{{{"user", user}},
                                                           {{"producer_byte_rate", 0, true},
                                                            {"consumer_byte_rate", 0, true}}}}});
    for (wire::QuotaChange& change : per_client.changes) change.removes = true;
    routine.change(admin, wire::AlterClientQuotasRequest{{per_client}});
    routine.change(admin, wire::DeleteAclsRequest{{filter}});
    routine.await(client, write, "a deleted ACL still has an effect",
                  [](ErrorCode error, const auto&) { return error == kDenied; }, {3});
}

// Logs in with SCRAM on a new connection.
void log_in(ClientConnection& client, const std::string& user,
            const std::function<void(ErrorCode)>& done) {
    const auto scram =
        std::make_shared<protocol::ScramClient>(protocol::ScramHash::kSha256, user, "nonce");
    const auto prove = [=, &client](ErrorCode error,
                                    const wire::SaslAuthenticateResponse& challenge) {
        if (error != ErrorCode::kNone) return done(error);
        const std::string proof = scram->last(as_text(challenge.auth_bytes), "password").value();
        client.send(wire::SaslAuthenticateRequest{as_bytes(proof)}, {},
                    [done](ErrorCode verdict, const auto&) { done(verdict); });
    };
    client.disconnect();
    client.send(wire::SaslHandshakeRequest{"SCRAM-SHA-256"}, {1},
                [=, &client](ErrorCode error, const auto&) {
                    if (error != ErrorCode::kNone) return done(error);
                    const std::string first = scram->first();
                    client.send(wire::SaslAuthenticateRequest{as_bytes(first)}, {}, prove);
                });
}

void plan_user(Routine& routine, const std::string& user) {
    constexpr std::string_view kSalt = "simulated salt";
    static const std::string kSalted =
        salt_password(protocol::ScramHash::kSha256, "password", kSalt, protocol::kFewestRounds);
    ClientConnection& admin = routine.connect(AnyBroker());
    const auto await_login = [&, &client = routine.connect(AnyBroker())](std::string_view problem,
                                                                         ErrorCode expected) {
        routine.add(problem, [=, &client](const Routine::Proceed& proceed) {
            log_in(client, user, [=](ErrorCode error) {
                proceed(error == expected ? Routine::Next::kContinue : Routine::Next::kRepeat);
            });
        });
    };
    routine.change(
        admin, wire::AlterUserScramCredentialsRequest{{},
                                                      {{user, kScramSha256, protocol::kFewestRounds,
                                                        as_bytes(kSalt), as_bytes(kSalted)}}});
    routine.inspect(admin, wire::DescribeUserScramCredentialsRequest());
    await_login("a created user cannot log in", ErrorCode::kNone);
    routine.change(admin, wire::AlterUserScramCredentialsRequest{{{user, kScramSha256}}});
    await_login("a deleted user can still log in", ErrorCode::kSaslAuthenticationFailed);
}

void plan_group_deletion(Routine& routine, const std::string& group) {
    ClientConnection& coordinator = routine.connect();
    const std::vector<wire::OffsetFetchTopic> topics = {
        {kScratchTopic, {0}, routine.cluster().topic_id(kScratchTopic)}};
    const auto await_offset = [&](std::string_view problem, std::int64_t offset) {
        routine.await(coordinator, wire::OffsetFetchRequest{group, topics, {{group, topics}}, true},
                      problem, [offset](ErrorCode error, const auto& response) {
                          const auto& found =
                              response.groups.empty() ? response.topics : response.groups[0].topics;
                          return error == ErrorCode::kNone &&
                                 found.at(0).partitions.at(0).committed_offset == offset;
                      });
    };
    routine.change(coordinator, commit_request(routine.cluster(), group, kScratchTopic, 1));
    await_offset("a committed offset is missing", 1);
    routine.change(coordinator, wire::OffsetDeleteRequest{group, {{kScratchTopic, {{0}}}}});
    await_offset("a deleted offset still exists", -1);
    routine.change(coordinator, commit_request(routine.cluster(), group, kScratchTopic, 2));
    routine.change(coordinator, wire::DeleteGroupsRequest{{group}});
    await_offset("a deleted group still has an offset", -1);
}

void plan_share_offsets(Routine& routine, const std::string& group) {
    ClientConnection& coordinator = routine.connect();
    const auto await_topics = [&](std::string_view problem, std::size_t count) {
        routine.await(coordinator, wire::DescribeShareGroupOffsetsRequest{{{group, std::nullopt}}},
                      problem, [count](ErrorCode, const auto& response) {
                          return response.groups.at(0).topics.size() == count;
                      });
    };
    routine.change(coordinator,
                   wire::AlterShareGroupOffsetsRequest{group, {{kScratchTopic, {{0, 0}}}}});
    await_topics("the offset of a share group is missing", 1);
    if (routine.cluster().context().one_in(2))
        routine.change(coordinator, wire::DeleteShareGroupOffsetsRequest{group, {{kScratchTopic}}});
    else
        routine.change(coordinator, wire::DeleteGroupsRequest{{group}});
    await_topics("the deleted offset of a share group still exists", 0);
}

wire::JoinGroupRequest classic_join(const std::string& group, const std::string& member) {
    // This is version 0 of the consumer protocol's subscription to kScratchTopic.
    constexpr auto kSubscription = "\0\0\0\0\0\1\0\7scratch\377\377\377\377"sv;
    return {group, 600'000, 600'000, member, {}, "consumer", {{"range", as_bytes(kSubscription)}}};
}

// A classic consumer owns the only partition when a KIP-848 consumer joins and converts the group.
void plan_migration_of(Routine& routine, const std::string& group, const std::string& member,
                       std::int32_t generation) {
    // This is version 0 of the consumer protocol's assignment, with partition 0 of kScratchTopic.
    constexpr auto kAssignment = "\0\0\0\0\0\1\0\7scratch\0\0\0\1\0\0\0\0\377\377\377\377"sv;
    ClientConnection& coordinator = routine.connect();
    wire::ConsumerGroupHeartbeatRequest beat{group, "newcomer", 0, {}, {}, 300'000, {}, "scr.*"};
    beat.owned.emplace();
    const wire::SyncGroupRequest sync{
        group, generation, member, {}, "consumer", "range", {{member, as_bytes(kAssignment)}}};
    // A new coordinator need not know a generation that has no assignment yet.
    routine.attempt(coordinator, sync);
    routine.await(coordinator, beat, "a KIP-848 consumer cannot join a classic group",
                  [&routine](ErrorCode error, const auto& response) {
                      if (response.assignment && !response.assignment->topics.empty())
                          routine.cluster().context().fail(
                              "two-owners", "a new member got the partition of a classic member");
                      return error == ErrorCode::kNone;
                  },
                  {1});
    routine.inspect(coordinator, wire::HeartbeatRequest{group, generation, member});
    routine.inspect(coordinator, classic_join(group, member));
    beat.member_epoch = -1;
    routine.attempt(coordinator, beat, {1});
    routine.change(coordinator, wire::DeleteGroupsRequest{{group}}, ErrorCode::kNonEmptyGroup);
}

void plan_migration(Routine& routine, const std::string& group) {
    routine.add("a request has no response", [&routine, group](const Routine::Proceed& proceed) {
        routine.connect().send(
            classic_join(group, ""), {1, 3}, [=, &routine](ErrorCode error, const auto& joined) {
                if (error == ErrorCode::kNone)
                    plan_migration_of(routine, group, joined.member_id, joined.generation_id);
                proceed(Routine::Next::kContinue);
            });
    });
}

void plan_abort_of(Routine& routine, const std::string& name, std::int64_t id, std::int16_t epoch) {
    const broker::TopicPartition partition{kScratchTopic, 0};
    ClientConnection& leader = routine.connect(partition);
    const auto batch = std::make_shared<std::string>(
        encode_batch({{}}, routine.cluster().context().wall_ms(), {id, epoch, 0, true}));
    wire::ProduceRequest write = produce_request(routine.cluster(), partition, *batch);
    write.transactional_id = name;
    // The condition owns the bytes to which the request refers.
    routine.await(leader, write, "a transaction cannot begin",
                  [batch](ErrorCode error, const auto&) { return error == ErrorCode::kNone; },
                  {12});
    routine.await(leader,
                  wire::WriteTxnMarkersRequest{{{id, epoch, false, {{kScratchTopic, {0}}}}}},
                  "a transaction cannot be aborted",
                  [](ErrorCode error, const auto&) { return !is_unknown_topic(error); });
    routine.change(routine.connect(), wire::EndTxnRequest{name, id, epoch, true},
                   ErrorCode::kProducerFenced, {2, 4});
}

// A transaction that the operator has aborted must not commit.
void plan_forced_abort(Routine& routine, const std::string& name) {
    routine.add("a request has no response", [&routine, name](const Routine::Proceed& proceed) {
        routine.connect().send(wire::InitProducerIdRequest{name, 600'000}, {},
                               [=, &routine](ErrorCode error, const auto& response) {
                                   if (error == ErrorCode::kNone)
                                       plan_abort_of(routine, name, response.producer_id,
                                                     response.producer_epoch);
                                   proceed(Routine::Next::kContinue);
                               });
    });
}

}  // namespace

void enable_security(BrokerSettings& settings) {
    settings.config.allow_everyone_if_no_acl_found = true;
    settings.config.client_login = node::ClientUse::kAllowed;
    settings.config.imported.users.emplace();
    // The simulated network has no connections to authenticate.
    settings.config.imported.peer_rule = node::KafkaPeerRule::kAnyClient;
}

std::unique_ptr<Workload> start_client_administration(BrokerCluster& cluster) {
    set_up(cluster, grant("*", kDescribeOperation));
    set_up(cluster, grant("ANONYMOUS", wire::kAllOperations));
    cluster.create_topic({kGuardedTopic});
    cluster.create_topic({kScratchTopic});
    return std::make_unique<Routine>(cluster, [](Routine& routine, std::uint64_t round) {
        constexpr std::array kPlans = {plan_acl_and_quota, plan_user,         plan_group_deletion,
                                       plan_share_offsets, plan_forced_abort, plan_migration};
        routine.cluster().context().pick(kPlans)(routine, fmt::format("client-{}", round));
    });
}

}  // namespace walrus::broker_sim
