#include "walrus/objectstore/s3/credential_chain.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <nlohmann/json.hpp>
#include <pugixml.hpp>

#include "walrus/base/printable.h"
#include "walrus/base/thread_name.h"
#include "walrus/http/url.h"

namespace walrus::objectstore::s3 {
namespace {

// Credentials are renewed this long before they expire.  Keys in files are read again this often.
constexpr std::uint64_t kRenewalLeadMs = 300'000;
constexpr std::uint64_t kRenewalRetryMs = 1'000;
// Credentials with less time left could expire before a request reaches the server.
constexpr std::uint64_t kExpiryMarginMs = 1'000;

// Parses a time such as "2026-01-31T12:00:00Z".  Returns UINT64_MAX for anything else.
std::uint64_t parse_expiration_ms(const std::string& text) {
    std::tm utc = {};
    if (strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &utc) == nullptr) return UINT64_MAX;
    return static_cast<std::uint64_t>(std::max<std::time_t>(timegm(&utc), 0)) * 1000;
}

// Checks that the credentials are complete, and that they cannot inject a header.
Result<Credentials> checked(Credentials found) {
    const std::string sent = found.access_key + found.session_token;
    const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
    if (!found.access_key.empty() && !found.secret_key.empty() &&
        std::ranges::all_of(sent, is_visible))
        return found;
    return Error{Errc::kInvalidArgument,
                 fmt::format("the AWS credentials from {} lack the access key or the secret key, "
                             "or contain white space",
                             found.source)};
}

Result<Credentials> parse_json_credentials(const Result<std::string>& body, std::string source) {
    if (!body) return body.error();
    const auto json = nlohmann::json::parse(*body, nullptr, false);
    const auto field = [&](const char* name) {
        return json.contains(name) && json[name].is_string() ? json[name].get<std::string>() : "";
    };
    return checked({field("AccessKeyId"), field("SecretAccessKey"), field("Token"),
                    parse_expiration_ms(field("Expiration")), std::move(source)});
}

}  // namespace

Result<Credentials> CredentialChain::get() {
    std::unique_lock lock(mutex_);
    if (!is_renewing_ && clock_.monotonic_ns() / 1'000'000 >= renew_at_ms_) {
        is_renewing_ = true;
        if (has_valid_temporary_credentials()) {
            renewal_ = std::jthread([this] {
                set_thread_name("aws-credentials");
                renew();
            });
        } else {
            lock.unlock();
            renew();
            lock.lock();
        }
    }
    renewed_.wait(lock, [this] { return !is_renewing_ || has_valid_temporary_credentials(); });
    if (current_) return *current_;
    return last_error_;
}

void CredentialChain::expire() {
    const std::scoped_lock lock(mutex_);
    renew_at_ms_ = 0;
    is_rejected_ = true;
}

void CredentialChain::renew_early() {
    const std::scoped_lock lock(mutex_);
    renew_at_ms_ = 0;
}

bool CredentialChain::has_valid_temporary_credentials() const {
    return current_ && !is_rejected_ && current_->expires_ms != UINT64_MAX &&
           current_->expires_ms > clock_.wall_ms() + kExpiryMarginMs;
}

void CredentialChain::renew() {
    Result<Credentials> loaded = load();
    const std::scoped_lock lock(mutex_);
    renew_at_ms_ = clock_.monotonic_ns() / 1'000'000 + kRenewalRetryMs;
    if (loaded) {
        const std::uint64_t left_ms =
            loaded->expires_ms - std::min(loaded->expires_ms, clock_.wall_ms());
        renew_at_ms_ += loaded->expires_ms == UINT64_MAX
                            ? kRenewalLeadMs
                            : left_ms - std::min(left_ms / 2, kRenewalLeadMs);
        current_ = *std::move(loaded);
    } else {
        last_error_ = loaded.error();
        if (current_ && current_->expires_ms <= clock_.wall_ms()) current_.reset();
    }
    is_renewing_ = false;
    is_rejected_ = false;
    renewed_.notify_all();
}

Result<Credentials> CredentialChain::load() {
    if (const std::string key = config_.variable("AWS_ACCESS_KEY_ID"); !key.empty())
        return checked({key, config_.variable("AWS_SECRET_ACCESS_KEY"),
                        config_.variable("AWS_SESSION_TOKEN"), UINT64_MAX,
                        "the environment variable AWS_ACCESS_KEY_ID"});
    if (!config_.variable("AWS_ACCESS_KEY_ID_FILE").empty()) {
        const auto read = [this](const char* name) {
            return config_.read_token(config_.variable(name)).value_or("");
        };
        return checked({read("AWS_ACCESS_KEY_ID_FILE"), read("AWS_SECRET_ACCESS_KEY_FILE"),
                        read("AWS_SESSION_TOKEN_FILE"), UINT64_MAX,
                        "the files of AWS_ACCESS_KEY_ID_FILE and AWS_SECRET_ACCESS_KEY_FILE"});
    }
    if (const std::string file = config_.variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty())
        return from_web_identity(file);
    http::Fields profile = config_.profile();
    const auto names_credentials = [](const auto& entry) {
        return entry.first == "aws_access_key_id" || entry.first == "role_arn" ||
               entry.first == "credential_process" || entry.first.starts_with("sso_");
    };
    if (std::ranges::any_of(profile, names_credentials) ||
        (profile.empty() && !config_.variable("AWS_PROFILE").empty()))
        return from_profile(std::move(profile));
    if (!config_.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
        !config_.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty())
        return from_container();
    const std::string disabled = config_.variable("AWS_EC2_METADATA_DISABLED");
    Result<Credentials> found =
        disabled == "true" || disabled == "True" || disabled == "TRUE"
            ? Error{Errc::kInvalidArgument, "the instance metadata service is disabled"}
            : from_instance_metadata();
    if (found) return found;
    return Error{found.error().code,
                 fmt::format("found no AWS credentials ({}); set AWS_ACCESS_KEY_ID and "
                             "AWS_SECRET_ACCESS_KEY, or give this host a role",
                             found.error().message)};
}

Result<std::string> CredentialChain::request(std::string_view source,
                                             const http::HttpRequest& request) {
    Result<http::HttpResponse> response = http_.send(request);
    if (response && response->is_success()) return std::move(response->body);
    if (!response)
        return Error{response.error().code,
                     fmt::format("cannot reach {}: {}", source, response.error().message)};
    pugi::xml_document document;
    document.load_buffer(response->body.data(), response->body.size());
    const std::string code = document.first_child().child("Error").child_value("Code");
    return Error{Errc::kIo, fmt::format("{} responded with status {}{}{}", source, response->status,
                                        code.empty() ? "" : " and ", printable(code))};
}

Result<Credentials> CredentialChain::from_web_identity(const std::string& token_file) {
    const auto token = config_.read_token(token_file);
    if (!token)
        return Error{Errc::kIo, fmt::format("cannot read AWS_WEB_IDENTITY_TOKEN_FILE: {}",
                                            token.error().message)};
    const Result<std::string> url = config_.sts_url(region_);
    if (!url) return url.error();
    const std::string session = config_.variable("AWS_ROLE_SESSION_NAME");
    const std::string form =
        http::query_string({{"Action", "AssumeRoleWithWebIdentity"},
                            {"RoleArn", config_.variable("AWS_ROLE_ARN")},
                            {"RoleSessionName", session.empty() ? "walrusd" : session},
                            {"Version", "2011-06-15"},
                            {"WebIdentityToken", *token}});
    const auto body =
        request("the Security Token Service", {.method = "POST", .url = *url, .body = form});
    if (!body) return body.error();
    pugi::xml_document document;
    document.load_buffer(body->data(), body->size());
    const pugi::xml_node found =
        document.first_child().child("AssumeRoleWithWebIdentityResult").child("Credentials");
    return checked({found.child_value("AccessKeyId"), found.child_value("SecretAccessKey"),
                    found.child_value("SessionToken"),
                    parse_expiration_ms(found.child_value("Expiration")),
                    "the web identity token"});
}

Result<Credentials> CredentialChain::from_profile(http::Fields profile) const {
    const std::string source = fmt::format("the AWS profile '{}'", config_.profile_name());
    if (profile.contains("aws_access_key_id") && !profile.contains("role_arn"))
        return checked({profile["aws_access_key_id"], profile["aws_secret_access_key"],
                        profile["aws_session_token"], UINT64_MAX, source});
    return Error{Errc::kInvalidArgument,
                 fmt::format("{} must exist and have aws_access_key_id and aws_secret_access_key; "
                             "role_arn, credential_process and single sign-on are not supported",
                             source)};
}

Result<Credentials> CredentialChain::from_container() {
    constexpr const char* kSource = "the container credentials endpoint";
    const std::string relative = config_.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    http::HttpRequest asked{.url = relative.empty()
                                       ? config_.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                       : "http://169.254.170.2" + relative,
                            .is_local = true};
    const std::string file = config_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const Result<std::string> token = file.empty()
                                          ? config_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")
                                          : config_.read_token(file);
    if (!token)
        return Error{Errc::kIo,
                     fmt::format("cannot read AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: {}",
                                 token.error().message)};
    if (!token->empty()) asked.headers["authorization"] = token->substr(0, token->find('\n'));
    return parse_json_credentials(request(kSource, asked), kSource);
}

Result<Credentials> CredentialChain::from_instance_metadata() {
    constexpr const char* kSource = "the instance metadata service";
    std::string base = config_.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    if (base.empty()) base = "http://169.254.169.254";
    if (base.ends_with('/')) base.pop_back();
    const auto token =
        request(kSource, {.method = "PUT",
                          .url = base + "/latest/api/token",
                          .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "60"}},
                          .is_local = true});
    if (!token) return token.error();
    const auto first_line = [](const std::string& text) {
        return text.substr(0, text.find_first_of("\r\n"));
    };
    http::HttpRequest asked{.url = base + "/latest/meta-data/iam/security-credentials/",
                            .headers = {{"x-aws-ec2-metadata-token", first_line(*token)}},
                            .is_local = true};
    const auto role = request(kSource, asked);
    if (!role) return role.error();
    asked.url += http::uri_encode(first_line(*role), "+=,@");
    return parse_json_credentials(request(kSource, asked), kSource);
}

}  // namespace walrus::objectstore::s3
