#include "walrus/node/config/authorizer_settings.h"

#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {

std::vector<Setting> authorizer_settings() {
    using setting_kinds::on_off;
    using setting_kinds::text;
    return {
        text<&Config::super_users>(
            "super_users", "LIST",
            "Principals that may do everything, such as 'User:admin;User:CN=operator'. Setting it "
            "turns authorization on (Kafka: super.users)."),
        on_off<&Config::allow_everyone_if_no_acl_found>(
            "allow_everyone_if_no_acl_found",
            "Allow every operation on a resource that no ACL matches. Setting it turns "
            "authorization on (Kafka: allow.everyone.if.no.acl.found)."),
    };
}

}  // namespace walrus::node
