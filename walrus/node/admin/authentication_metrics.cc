#include "walrus/node/admin/authentication_metrics.h"

#include "walrus/node/kafka/service.h"
#include "walrus/oauth/token_verifier.h"

namespace walrus::node {

void add_authentication_metrics(const AdminSource& source, Exposition& out) {
    if (source.kafka == nullptr || source.tokens == nullptr) return;
    const kafka::KafkaCounters counters = source.kafka->counters();
    out.one("walrus_sasl_authentications_total", kCounter,
            "Number of successful SASL authentications, including re-authentications.",
            std::uint64_t{counters.logins});
    out.one("walrus_sasl_failures_total", kCounter,
            "Number of Kafka clients that failed to authenticate, or sent a request without "
            "authenticating.",
            std::uint64_t{counters.refused_logins});
    out.one("walrus_sasl_expired_sessions_total", kCounter,
            "Number of connections that were closed because their SASL session had expired.",
            std::uint64_t{counters.expired_sessions});

    const std::vector<oauth::KeyStatus> sources = source.tokens->key_status();
    out.family("walrus_oauth_keys", kGauge,
               "Number of an identity provider's keys with which the broker verifies tokens.");
    for (const oauth::KeyStatus& each : sources)
        out.sample({{"source", each.source}}, each.keys == nullptr ? 0 : each.keys->size());
    out.family("walrus_oauth_keys_age_seconds", kGauge,
               "Time since an identity provider's keys were last fetched, in seconds.");
    const std::uint64_t now_ms = source.loop->wall_ms();
    for (const oauth::KeyStatus& each : sources)
        if (each.keys != nullptr)
            out.sample({{"source", each.source}},
                       (now_ms - std::min(now_ms, each.fetched_ms)) / 1'000);
    out.family("walrus_oauth_key_refresh_failures_total", kCounter,
               "Number of failed attempts to fetch an identity provider's keys.");
    for (const oauth::KeyStatus& each : sources)
        out.sample({{"source", each.source}}, each.failures);
}

}  // namespace walrus::node
