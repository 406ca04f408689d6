#include "walrus/node/admin/admin_gate.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/log.h"
#include "walrus/protocol/base64.h"

namespace walrus::node {
namespace {

// Compares two strings in a time that does not depend on where they differ.
bool is_same(std::string_view given, std::string_view wanted) {
    std::size_t differences = given.size() ^ wanted.size();
    for (std::size_t i = 0; i < given.size(); ++i)
        differences |= static_cast<unsigned char>(given[i] ^ wanted[i % wanted.size()]);
    return differences == 0;
}

// Returns true if the header has `token` as a bearer token, or as the password of a browser.
bool has_token(std::string_view authorization, const std::string& token) {
    return !token.empty() &&
           (is_same(authorization, "Bearer " + token) ||
            is_same(authorization, "Basic " + protocol::base64_encode("walrus:" + token)));
}

std::string principal_of(const AdminAccess& access, const AdminVisit& visit) {
    if (visit.has_token) return "[admin token]";
    if (visit.certified.empty()) return std::string(kAnonymous);
    return access.mapper ? access.mapper->map(visit.certified).value_or(visit.certified)
                         : visit.certified;
}

void reject(AdminGate::Verdict& verdict, int status, std::string error) {
    verdict.error_status = status;
    verdict.error = std::move(error);
}

}  // namespace

void AdminGate::set_access(AdminAccess access, AllowedHosts hosts) {
    const std::scoped_lock lock(mutex_);
    access.has_stored_security = access_.has_stored_security;
    access_ = std::move(access);
    allowed_hosts_ = std::move(hosts);
    write_host_token();
}

void AdminGate::set_has_stored_security(bool has) {
    const std::scoped_lock lock(mutex_);
    if (std::exchange(access_.has_stored_security, has) != has) write_host_token();
}

void AdminGate::offer_host_token(std::string path, std::string ip_address, std::uint16_t port) {
    const std::scoped_lock lock(mutex_);
    host_token_path_ = std::move(path);
    ip_address_ = std::move(ip_address);
    port_ = port;
    write_host_token();
}

void AdminGate::write_host_token() {
    if (host_token_ || host_token_path_.empty() || !access_.is_secured()) return;
    Result<HostTokenFile> file = HostTokenFile::create(host_token_path_, ip_address_, port_);
    if (file) {
        host_token_.emplace(*std::move(file));
        log(LogLevel::kInfo, fmt::format("the admin API requires credentials; wrote the host token "
                                         "for walrus-cli on this host to {}",
                                         host_token_path_));
    } else if (!std::exchange(has_reported_write_error_, true)) {
        log(LogLevel::kWarn, file.error().message);
    }
}

AdminGate::Verdict AdminGate::check(const HttpRequest& request) {
    Verdict verdict{.visit = {.changes = request.method != "GET" && request.method != "HEAD",
                              .path = request.path,
                              .host = request.peer_address,
                              .has_tls = request.certified_name.has_value(),
                              .certified = request.certified_name.value_or(""),
                              .restored_as = request.param("as")}};
    AdminVisit& visit = verdict.visit;
    const std::string authorization = request.header("Authorization");
    const std::scoped_lock lock(mutex_);
    const bool has_host_token = host_token_ && has_token(authorization, host_token_->token());
    visit.has_token = has_host_token || has_token(authorization, access_.token);
    verdict.client = {"admin", has_host_token ? "[host token]" : principal_of(access_, visit),
                      visit.host, request.header("User-Agent")};
    const AdminEntry entry = admin_entry(access_, visit);
    verdict.needs_acls = entry == AdminEntry::kByRules;
    if (request.method == "POST" && !request.header_values("Origin").empty()) {
        reject(verdict, 403,
               "a POST request with an Origin header is rejected, so that web pages cannot change "
               "the cluster; use walrus-cli or curl");
    } else if (entry == AdminEntry::kNeedsTls) {
        reject(verdict, 403,
               "requests from other hosts must use https://, because admin_tls_only is set");
    } else if (entry == AdminEntry::kNeedsProof) {
        write_host_token();  // An earlier attempt may have failed on a full disk.
        reject(verdict, 401,
               "authentication required: send the token from admin_token_file as 'Authorization: "
               "Bearer TOKEN' (walrus-cli --admin-token-file; in a browser, as the password of the "
               "user walrus), or use https:// with a client certificate that the ACLs authorize; "
               "on the broker's host, run walrus-cli as root or as the broker's user, with "
               "WALRUS_DATA_DIR if the broker's data_dir is not in a standard place");
    } else if (!visit.has_token && visit.certified.empty() &&
               (!is_health_check(request.path) || request.has_param("verbose"))) {
        check_host(request, verdict);
    }
    return verdict;
}

void AdminGate::check_host(const HttpRequest& request, Verdict& verdict) const {
    for (const std::string& host : request.header_values("Host"))
        if (!allowed_hosts_.allows(host))
            return reject(
                verdict, 403,
                fmt::format("Host '{}' is not a name of this broker; use an IP address or an "
                            "advertised name, send the admin token, or add the name to "
                            "admin_allowed_hosts",
                            host));
}

}  // namespace walrus::node
