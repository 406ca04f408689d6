// Users' secrets and limits, as kafka-configs reads and changes them.  Mechanism 1 is
// SCRAM-SHA-256, 2 SCRAM-SHA-512.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct UserName {
    std::string name = {};

    static void fields(auto& io, auto& m) { io(m.name); }
};

// No users: all.
struct DescribeUserScramCredentialsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;
    std::optional<std::vector<UserName>> users = {};

    static void fields(auto& io, auto& m) { io(m.users); }
};

struct DescribedSecret {
    std::int8_t mechanism = 0;
    std::int32_t rounds = 0;

    static void fields(auto& io, auto& m) { io(m.mechanism, m.rounds); }
};

struct DescribedUser {
    std::string name = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<DescribedSecret> secrets = {};

    static void fields(auto& io, auto& m) { io(m.name, m.error, m.error_message, m.secrets); }
};

struct DescribeUserScramCredentialsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<DescribedUser> users = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.users);
    }
};

struct DeletedSecret {
    std::string name = {};
    std::int8_t mechanism = 0;

    static void fields(auto& io, auto& m) { io(m.name, m.mechanism); }
};

struct NewSecret {
    std::string name = {};
    std::int8_t mechanism = 0;
    std::int32_t rounds = 0;
    Bytes salt = {};
    Bytes salted_password = {};

    static void fields(auto& io, auto& m) {
        io(m.name, m.mechanism, m.rounds, m.salt, m.salted_password);
    }
};

struct AlterUserScramCredentialsRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;
    std::vector<DeletedSecret> deletions = {};
    std::vector<NewSecret> upsertions = {};

    static void fields(auto& io, auto& m) { io(m.deletions, m.upsertions); }
};

struct AlteredUser {
    std::string name = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.name, m.error, m.error_message); }
};

struct AlterUserScramCredentialsResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;
    std::int32_t throttle_time_ms = 0;
    std::vector<AlteredUser> results = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.results); }
};

// Match type 0: this name; 1: the default; 2: any.
struct QuotaFilter {
    std::string type = {};
    std::int8_t match_type = 0;
    std::optional<std::string> match = {};

    static void fields(auto& io, auto& m) { io(m.type, m.match_type, m.match); }
};

struct DescribeClientQuotasRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;
    std::vector<QuotaFilter> filters = {};
    bool is_strict = false;

    static void fields(auto& io, auto& m) { io(m.filters, m.is_strict); }
};

// No name: the default.
struct QuotaEntity {
    std::string type = {};
    std::optional<std::string> name = {};

    static void fields(auto& io, auto& m) { io(m.type, m.name); }
};

struct QuotaValue {
    std::string key = {};
    double value = 0;

    static void fields(auto& io, auto& m) { io(m.key, m.value); }
};

struct DescribedQuota {
    std::vector<QuotaEntity> entity = {};
    std::vector<QuotaValue> values = {};

    static void fields(auto& io, auto& m) { io(m.entity, m.values); }
};

struct DescribeClientQuotasResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::optional<std::vector<DescribedQuota>> entries = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.entries);
    }
};

struct QuotaChange {
    std::string key = {};
    double value = 0;
    bool removes = false;

    static void fields(auto& io, auto& m) { io(m.key, m.value, m.removes); }
};

struct AlterableQuota {
    std::vector<QuotaEntity> entity = {};
    std::vector<QuotaChange> changes = {};

    static void fields(auto& io, auto& m) { io(m.entity, m.changes); }
};

struct AlterClientQuotasRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;
    std::vector<AlterableQuota> entries = {};
    bool validate_only = false;

    static void fields(auto& io, auto& m) { io(m.entries, m.validate_only); }
};

struct AlteredQuota {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<QuotaEntity> entity = {};

    static void fields(auto& io, auto& m) { io(m.error, m.error_message, m.entity); }
};

struct AlterClientQuotasResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;
    std::int32_t throttle_time_ms = 0;
    std::vector<AlteredQuota> results = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.results); }
};

}  // namespace walrus::protocol::kafka
