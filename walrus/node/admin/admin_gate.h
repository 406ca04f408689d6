// AdminGate: checks the credentials and the headers of the admin listener's requests.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "walrus/node/admin/admin_access.h"
#include "walrus/node/admin/allowed_hosts.h"
#include "walrus/node/admin/host_token_file.h"
#include "walrus/node/admin/http_message.h"

namespace walrus::node {

// Thread-safe.
class AdminGate {
public:
    struct Verdict {
        AdminVisit visit = {};
        AuditClient client = {};
        bool needs_acls = false;  // check_admin_rules() decides about the request.
        int error_status = 0;     // It is 0 unless the request is rejected.
        std::string error = {};
    };

    void set_access(AdminAccess access, AllowedHosts hosts);
    void set_has_stored_security(bool has);
    // Makes the gate keep a host token in `path` once the broker has any security.  The other
    // arguments are the address of the listener.
    void offer_host_token(std::string path, std::string ip_address, std::uint16_t port);

    Verdict check(const HttpRequest& request);

private:
    // Writes the host token if it is needed and missing.  The caller must hold the mutex.
    void write_host_token();
    // Rejects the request if its Host header names another host.  The caller must hold the mutex.
    void check_host(const HttpRequest& request, Verdict& verdict) const;

    std::mutex mutex_;  // It guards the rest.
    AdminAccess access_;
    AllowedHosts allowed_hosts_;
    std::string host_token_path_;
    std::string ip_address_;
    std::uint16_t port_ = 0;
    std::optional<HostTokenFile> host_token_;
    bool has_reported_write_error_ = false;
};

}  // namespace walrus::node
