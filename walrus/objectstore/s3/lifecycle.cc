#include "walrus/objectstore/s3/lifecycle.h"

#include <pugixml.hpp>

namespace walrus::objectstore::s3 {

bool expires_noncurrent_versions(std::string_view xml, std::string_view prefix) {
    const auto excludes_objects = [&](const pugi::xml_node& condition) {
        const std::string_view name = condition.name();
        if (name == "Prefix") return !prefix.starts_with(condition.child_value());
        if (name == "Tag") return !condition.child("Key").text().empty();
        return name.starts_with("ObjectSize") && condition.text().as_ullong() > 0;
    };
    pugi::xml_document document;
    document.load_buffer(xml.data(), xml.size());
    for (const pugi::xml_node rule : document.child("LifecycleConfiguration").children("Rule")) {
        const pugi::xml_node expiry = rule.child("NoncurrentVersionExpiration");
        // An object has only one version, so a rule that spares the newest ones deletes nothing.
        if (std::string_view(rule.child_value("Status")) == "Enabled" &&
            !expiry.child("NoncurrentDays").empty() &&
            expiry.child("NewerNoncurrentVersions").text().as_uint() == 0 &&
            rule.find_node(excludes_objects).empty())
            return true;
    }
    return false;
}

}  // namespace walrus::objectstore::s3
