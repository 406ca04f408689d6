#include "walrus/objectstore/s3/s3_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <initializer_list>
#include <pugixml.hpp>
#include <sstream>

#include "walrus/base/printable.h"
#include "walrus/http/url.h"
#include "walrus/objectstore/s3/credential_chain.h"
#include "walrus/objectstore/s3/lifecycle.h"
#include "walrus/objectstore/s3/s3_errors.h"

namespace walrus::objectstore::s3 {
namespace {

constexpr int kAttempts = 4;
// No further attempt begins this long after the first.
constexpr std::uint64_t kRetryPeriodNs = 20'000'000'000;

std::string first_given(std::initializer_list<std::string> values) {
    const auto* const found = std::ranges::find_if_not(values, &std::string::empty);
    return found == values.end() ? "" : *found;
}

// A region becomes a part of a host name.
bool is_region(std::string_view name) {
    return !name.empty() && name.size() < 64 && http::uri_encode(name) == name &&
           name.find('.') == std::string_view::npos;
}

struct Operation {
    std::string_view verb = {};        // For error messages.
    std::string_view permission = {};  // The IAM action.
    std::string subject = {};          // The key or folder, for error messages.
    std::string method = "GET";
    bool names_object = true;  // Otherwise the request goes to the bucket.
    http::Fields query = {};
    http::Fields headers = {};
    std::string_view body = {};
    std::span<const MutableBytes> buffers = {};
};

// Describes a failed attempt.
struct FailedAttempt {
    bool may_retry = false;    // Another attempt can succeed.
    Rejection rejection = {};  // Its status is 0 if the server did not respond.
};

struct StoreSettings {
    Location location;
    std::optional<Endpoint> endpoint;  // It is empty for Amazon's own service.
    std::string region;
    std::string ca_file;
    std::string kms_key_id;
    bool is_virtual_hosted = false;
};

class S3Store final : public ObjectStore {
public:
    S3Store(StoreSettings settings, AwsConfig config, Clock& clock, Random& random)
        : settings_(std::move(settings)),
          prefix_(settings_.location.path.empty() ? "" : settings_.location.path + "/"),
          url_(fmt::format("s3://{}{}{}", settings_.location.bucket, prefix_.empty() ? "" : "/",
                           settings_.location.path)),
          config_(std::move(config)),
          clock_(clock),
          random_(random),
          http_(settings_.ca_file, "object_store_ca"),
          credentials_(config_, http_, clock, settings_.region),
          region_(settings_.region) {}
    ~S3Store() override { http_.cancel(); }

    Status put(const std::string& key, std::string_view bytes) override {
        return write(key, bytes, {});
    }
    Status put_if_absent(const std::string& key, std::string_view bytes) override {
        // Each rejected request would upload the whole object in vain.
        if (rejects_conditions_)
            return Error{Errc::kUnsupported,
                         fmt::format("cannot write {}/{}: the server rejects conditional writes",
                                     url_, key)};
        Status written = write(key, bytes, {{"if-none-match", "*"}});
        if (!written && written.error().code == Errc::kUnsupported) rejects_conditions_ = true;
        return written;
    }
    Result<std::string> get_whole(const std::string& key) override;
    Status read(const std::string& key, std::uint64_t position,
                std::span<const MutableBytes> buffers) override;
    Result<Listing> list(const std::string& folder, const std::string& after) override {
        return list_prefix(folder, folder + "/", after);
    }
    Status remove(const std::vector<std::string>& keys) override;
    Result<std::string> check_versioning() override;
    const std::string& url() const override { return url_; }
    void cancel() override { http_.cancel(); }

private:
    Status write(const std::string& key, std::string_view bytes, http::Fields headers);
    Status remove_singly(const std::vector<std::string>& keys);
    // Returns a successful response, or the error of the last attempt.
    Result<http::HttpResponse> execute(Operation operation);
    // Makes one attempt, and fills in `failed` if the attempt fails.
    Result<http::HttpResponse> attempt(const Operation& operation, FailedAttempt& failed);
    // Lists the keys that begin with `key_prefix`, without that prefix.  Errors name `subject`.
    Result<Listing> list_prefix(const std::string& subject, const std::string& key_prefix,
                                const std::string& after);
    // Returns true only if a successful and complete listing lacks the key.
    bool is_absent_from_listing(const std::string& key);
    http::HttpRequest signed_request(const Operation& operation, const Credentials& credentials,
                                     const std::string& region) const;
    Error failure(const Operation& operation, Errc code, std::string_view cause) const {
        return {code,
                fmt::format("cannot {} {}/{}: {}", operation.verb, url_, operation.subject, cause)};
    }

    const StoreSettings settings_;
    const std::string prefix_;  // It is empty or ends with a slash.
    const std::string url_;
    const AwsConfig config_;
    Clock& clock_;
    Random& random_;
    http::HttpClient http_;
    CredentialChain credentials_;
    std::atomic<bool> rejects_conditions_ = false;
    Mutex mutex_;
    std::string region_;  // `mutex_` guards it.
};

http::HttpRequest S3Store::signed_request(const Operation& operation,
                                          const Credentials& credentials,
                                          const std::string& region) const {
    Endpoint target = settings_.endpoint.value_or(Endpoint{
        "https",
        fmt::format("s3.{}.amazonaws.com{}", region, region.starts_with("cn-") ? ".cn" : "")});
    if (settings_.is_virtual_hosted)
        target.host = settings_.location.bucket + "." + target.host;
    else
        target.path += "/" + settings_.location.bucket;
    if (operation.names_object)
        target.path += "/" + http::uri_encode(prefix_ + operation.subject, "/");
    if (target.path.empty()) target.path = "/";
    const std::string query = http::query_string(operation.query);
    http::HttpRequest request{.method = operation.method,
                              .url = fmt::format("{}://{}{}{}{}", target.scheme, target.host,
                                                 target.path, query.empty() ? "" : "?", query),
                              .headers = operation.headers,
                              .body = operation.body,
                              .buffers = operation.buffers};
    request.headers["host"] = target.host;
    sign({operation.method, target.path, query, region}, credentials, clock_.wall_ms(),
         request.headers);
    return request;
}

Result<http::HttpResponse> S3Store::attempt(const Operation& operation, FailedAttempt& failed) {
    const Result<Credentials> credentials = credentials_.get();
    if (!credentials) return credentials.error();
    const std::string region = [this] {
        const MutexLock lock(mutex_);
        return region_;
    }();
    Result<http::HttpResponse> response =
        http_.send(signed_request(operation, *credentials, region));
    if (!response) {
        failed.may_retry =
            response.error().code == Errc::kIo || response.error().code == Errc::kTimeout;
        return response;
    }
    if (response->is_success()) return response;
    const Rejection rejection = parse_rejection(*response);
    failed.rejection = rejection;
    failed.may_retry = rejection.is_transient() || rejection.has_expired_credentials();
    if (rejection.is_access_denied())
        credentials_.renew_early();
    else if (rejection.has_expired_credentials() || rejection.status == 403)
        credentials_.expire();
    if (is_region(rejection.region) && rejection.region != region) {
        const MutexLock lock(mutex_);
        region_ = rejection.region;
        failed.may_retry = true;
    }
    return rejection.to_error(operation.permission, credentials->source);
}

Result<http::HttpResponse> S3Store::execute(Operation operation) {
    if (operation.method == "PUT" || operation.method == "POST") {
        operation.headers["content-md5"] = content_md5(operation.body);
        operation.headers.try_emplace("content-type", "application/octet-stream");
    }
    const std::uint64_t deadline_ns = clock_.monotonic_ns() + kRetryPeriodNs;
    for (int attempts = 1;; ++attempts) {
        FailedAttempt failed;
        Result<http::HttpResponse> response = attempt(operation, failed);
        if (response) return response;
        // Older versions of Ceph deny the read of a missing key if s3:ListBucket is limited to a
        // prefix.  The denial itself proves nothing, so a listing decides.
        if (failed.rejection.is_access_denied() && operation.method == "GET" &&
            operation.names_object && is_absent_from_listing(operation.subject))
            return failure(operation, Errc::kNotFound,
                           "a listing shows that the object does not exist");
        if (!failed.may_retry || attempts == kAttempts || clock_.monotonic_ns() >= deadline_ns ||
            !http_.pause(retry_pause_ms(failed.rejection, attempts, random_)))
            return failure(operation, response.error().code, response.error().message);
    }
}

Status S3Store::write(const std::string& key, std::string_view bytes, http::Fields headers) {
    if (!settings_.kms_key_id.empty()) {
        headers["x-amz-server-side-encryption"] = "aws:kms";
        headers["x-amz-server-side-encryption-aws-kms-key-id"] = settings_.kms_key_id;
    }
    const auto response = execute({.verb = "write",
                                   .permission = "s3:PutObject",
                                   .subject = key,
                                   .method = "PUT",
                                   .headers = std::move(headers),
                                   .body = bytes});
    return response ? Status() : response.error();
}

Result<std::string> S3Store::get_whole(const std::string& key) {
    auto response = execute({.verb = "read", .permission = "s3:GetObject", .subject = key});
    if (!response) return response.error();
    return std::move(response->body);
}

Status S3Store::read(const std::string& key, std::uint64_t position,
                     std::span<const MutableBytes> buffers) {
    const std::uint64_t end = position + total_bytes(buffers);
    const Operation operation{.verb = "read",
                              .permission = "s3:GetObject",
                              .subject = key,
                              .headers = {{"range", fmt::format("bytes={}-{}", position, end - 1)}},
                              .buffers = buffers};
    const auto response = execute(operation);
    if (!response) return response.error();
    if (response->status != 206)
        return failure(operation, Errc::kUnsupported, "the server ignores the header Range");
    if (position + response->buffered_bytes == end) return {};
    return failure(operation, Errc::kCorruption,
                   fmt::format("the object ends before byte {}", end));
}

// The prefix omits the key's last character, because a listing has no empty names.
bool S3Store::is_absent_from_listing(const std::string& key) {
    const std::size_t last = key.size() - 1;
    const Result<Listing> listing = list_prefix(key, key.substr(0, last), "");
    return listing && !listing->has_more &&
           !std::ranges::binary_search(listing->names, key.substr(last));
}

Result<Listing> S3Store::list_prefix(const std::string& subject, const std::string& key_prefix,
                                     const std::string& after) {
    const std::string start = prefix_ + key_prefix;
    Operation operation{.verb = "list",
                        .permission = "s3:ListBucket",
                        .subject = subject,
                        .names_object = false,
                        .query = {{"list-type", "2"}, {"prefix", start}}};
    if (!after.empty()) operation.query["start-after"] = start + after;
    // A page may be empty although more objects follow.
    for (Listing listing;;) {
        const Result<http::HttpResponse> response = execute(operation);
        if (!response) return response.error();
        pugi::xml_document document;
        const bool is_xml = document.load_buffer(response->body.data(), response->body.size());
        const pugi::xml_node result = document.child("ListBucketResult");
        if (!is_xml || result.empty())
            return failure(operation, Errc::kInvalidArgument,
                           "the response is no listing; check that object_store_endpoint is the "
                           "address of an S3 API");
        for (const pugi::xml_node entry : result.children("Contents")) {
            const std::string_view key = entry.child_value("Key");
            if (key.starts_with(start) && key.substr(start.size()) > after)
                listing.names.emplace_back(key.substr(start.size()));
        }
        std::ranges::sort(listing.names);
        listing.has_more = result.child("IsTruncated").text().as_bool();
        if (!listing.has_more || !listing.names.empty()) return listing;
        const std::string token = result.child_value("NextContinuationToken");
        if (std::exchange(operation.query["continuation-token"], token) == token)
            return failure(operation, Errc::kIo, "the server repeats an empty page");
    }
}

Result<std::string> S3Store::check_versioning() {
    const auto versioning = execute({.verb = "read the versioning state of",
                                     .permission = "s3:GetBucketVersioning",
                                     .names_object = false,
                                     .query = {{"versioning", ""}}});
    if (!versioning) return versioning.error();
    pugi::xml_document document;
    document.load_buffer(versioning->body.data(), versioning->body.size());
    // A bucket whose versioning is suspended still keeps its earlier versions.
    const std::string_view state = document.child("VersioningConfiguration").child_value("Status");
    if (state != "Enabled" && state != "Suspended") return std::string();
    const auto rules = execute({.verb = "read the lifecycle rules of",
                                .permission = "s3:GetLifecycleConfiguration",
                                .names_object = false,
                                .query = {{"lifecycle", ""}}});
    if (!rules && rules.error().code != Errc::kNotFound)
        return fmt::format(
            "the bucket is versioned, so deleted records stay in it unless a lifecycle rule "
            "expires noncurrent versions; {}",
            rules.error().message);
    if (rules && expires_noncurrent_versions(rules->body, prefix_)) return std::string();
    return fmt::format(
        "deleted records stay in {}, because the bucket is versioned and its noncurrent versions "
        "never expire; add a lifecycle rule with NoncurrentVersionExpiration for the whole prefix",
        url_);
}

Status S3Store::remove_singly(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) {
        const auto response = execute({.verb = "delete",
                                       .permission = "s3:DeleteObject",
                                       .subject = key,
                                       .method = "DELETE"});
        if (!response && response.error().code != Errc::kNotFound) return response.error();
    }
    return {};
}

Status S3Store::remove(const std::vector<std::string>& keys) {
    if (keys.size() < 2) return remove_singly(keys);
    pugi::xml_document document;
    pugi::xml_node list = document.append_child("Delete");
    list.append_attribute("xmlns") = "http://s3.amazonaws.com/doc/2006-03-01/";
    list.append_child("Quiet").text() = "true";
    for (const std::string& key : keys)
        list.append_child("Object").append_child("Key").text() = (prefix_ + key).c_str();
    std::ostringstream stream;
    document.save(stream, "", pugi::format_raw);
    const std::string body = stream.str();
    const Operation operation{.verb = "delete",
                              .permission = "s3:DeleteObject",
                              .subject = fmt::format("{} and {} more", keys[0], keys.size() - 1),
                              .method = "POST",
                              .names_object = false,
                              .query = {{"delete", ""}},
                              .headers = {{"content-type", "application/xml"}},
                              .body = body};
    const Result<http::HttpResponse> response = execute(operation);
    if (!response && response.error().code == Errc::kUnsupported) return remove_singly(keys);
    if (!response) return response.error();
    // Status 200 can report an error for each key.
    document.load_buffer(response->body.data(), response->body.size());
    const pugi::xml_node result = document.child("DeleteResult");
    if (result.empty()) return failure(operation, Errc::kIo, "the response is malformed");
    for (const pugi::xml_node error : result.children("Error")) {
        if (std::string_view(error.child_value("Code")) == "NoSuchKey") continue;
        return failure(operation, Errc::kIo,
                       printable(fmt::format("the server reports {} for {}; check the permission "
                                             "s3:DeleteObject and the bucket's object lock",
                                             error.child_value("Code"), error.child_value("Key"))));
    }
    return {};
}

}  // namespace

Result<std::unique_ptr<ObjectStore>> make_store(const Location& location, const Options& options,
                                                env::Env& disk, Clock& clock, Random& random) {
    AwsConfig config(options.environment, disk);
    StoreSettings settings{
        .location = location,
        .endpoint = {},
        .region = first_given({options.region, config.variable("AWS_REGION"),
                               config.variable("AWS_DEFAULT_REGION"), config.profile()["region"],
                               "us-east-1"}),
        .ca_file = first_given(
            {options.ca_file, config.variable("AWS_CA_BUNDLE"), config.variable("SSL_CERT_FILE")}),
        .kms_key_id = options.kms_key_id};
    if (!is_region(settings.region))
        return Error{Errc::kInvalidArgument,
                     fmt::format("object_store_region: '{}' must be a name such as eu-west-1",
                                 printable(settings.region))};
    if (http::uri_encode(options.kms_key_id, ":/") != options.kms_key_id)
        return Error{Errc::kInvalidArgument,
                     "object_store_kms_key_id: must be the id, the alias or the ARN of a key"};
    const Result<std::string> url =
        options.endpoint.empty() ? config.endpoint_url("s3") : options.endpoint;
    if (!url) return url.error();
    if (!url->empty()) {
        const Result<Endpoint> endpoint = parse_endpoint(*url);
        if (!endpoint)
            return Error{Errc::kInvalidArgument,
                         "object_store_endpoint (AWS_ENDPOINT_URL, the profile's endpoint_url): " +
                             endpoint.error().message};
        settings.endpoint = *endpoint;
    }
    // Amazon's certificates do not cover bucket names with dots.
    const bool suits_host_name = location.bucket.find_first_of("._") == std::string::npos;
    settings.is_virtual_hosted = options.addressing == Addressing::kAuto
                                     ? url->empty() && suits_host_name
                                     : options.addressing == Addressing::kVirtual;
    return std::unique_ptr<ObjectStore>(
        std::make_unique<S3Store>(std::move(settings), std::move(config), clock, random));
}

}  // namespace walrus::objectstore::s3
