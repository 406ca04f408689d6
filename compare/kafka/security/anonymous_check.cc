#include "compare/kafka/security/anonymous_check.h"

#include <fmt/format.h>

#include "compare/kafka/admin_api.h"
#include "walrus/client/kafka_link.h"
#include "walrus/protocol/kafka/cluster_messages.h"

namespace walrus::compare {
namespace {

Error served_error(const ServerSpec& spec, std::string_view client) {
    return {
        Errc::kInvalidArgument,
        fmt::format("the run is not secured as its settings say: broker {} served {}; check the "
                    "settings broker.*, arguments and binary",
                    spec.id, client)};
}

// Requests metadata without credentials.  Succeeds if the broker ends the connection.
Status check_metadata_is_rejected(const ServerSpec& spec, bool uses_tls, std::uint64_t timeout_ms) {
    namespace wire = protocol::kafka;
    const char* const client =
        uses_tls ? "a TLS client without credentials" : "a plaintext client without credentials";
    // A failed verification of the broker's certificate must not count as a rejection.
    const client::KafkaOptions options{
        .timeout_ms = static_cast<std::uint32_t>(timeout_ms),
        .properties = {{"security.protocol", uses_tls ? "ssl" : "plaintext"},
                       {"enable.ssl.certificate.verification", "false"},
                       {"ssl.endpoint.identification.algorithm", "none"}}};
    auto link = client::KafkaLink::connect({spec.place.host, spec.ports.clients}, options);
    const auto response = link ? link->ask<wire::MetadataResponse>(wire::MetadataRequest{}, 4)
                               : Result<wire::MetadataResponse>(link.error());
    if (response) return served_error(spec, client);
    if (response.error().code != Errc::kTimeout) return {};
    return Error{Errc::kTimeout, fmt::format("cannot check that broker {} rejects {}: {}", spec.id,
                                             client, response.error().message)};
}

}  // namespace

SecurityClaims security_claims(const ServerKind& kind) {
    const Security& security = kind.options.security;
    harness::Settings flags;
    if (kind.brand == Brand::kWalrusd) {
        for (const auto& [name, value] : kind.options.broker_overrides)
            flags[as_flag_name(name)] = value;
    }
    const bool requires_tls = flags["client-tls"] == "required";
    return {.offers_tls = security.has_tls() || requires_tls || flags["client-tls"] == "allowed",
            .requires_tls = security.has_tls() || requires_tls,
            .requires_authentication = security.authenticates() ||
                                       flags["client-authentication"] == "required" ||
                                       flags["client-login"] == "required" ||
                                       (requires_tls && flags["client-tls-auth"] == "required")};
}

Status check_rejects_anonymous(const ServerKind& kind, const ServerSpec& spec,
                               std::uint64_t timeout_ms) {
    const SecurityClaims claims = security_claims(kind);
    if (claims.any()) WALRUS_RETURN_IF_ERROR(check_metadata_is_rejected(spec, false, timeout_ms));
    if (!claims.requires_authentication) return {};
    if (claims.offers_tls)
        WALRUS_RETURN_IF_ERROR(check_metadata_is_rejected(spec, true, timeout_ms));
    if (kind.brand != Brand::kWalrusd) return {};
    // This endpoint has the SCRAM credentials, so it is the one that must never be open.
    const auto response =
        admin_get({.url = "http://" + address_text(spec.place.host, spec.ports.admin)},
                  "/v1/access", timeout_ms);
    if (response) return served_error(spec, "an admin request without credentials");
    if (is_admin_rejection(response.error())) return {};
    return Error{Errc::kTimeout,
                 fmt::format("cannot check that broker {} rejects an admin request without "
                             "credentials: {}",
                             spec.id, response.error().message)};
}

}  // namespace walrus::compare
