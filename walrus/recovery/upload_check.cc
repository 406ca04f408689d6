#include "walrus/recovery/upload_check.h"

#include <memory>
#include <string_view>

#include "walrus/broker/remote/extent_damage.h"
#include "walrus/objectstore/options.h"

namespace walrus::recovery {
namespace {

Result<std::unique_ptr<objectstore::ObjectStore>> open_bucket(env::Env& env,
                                                              const BucketAccess& access,
                                                              const std::string& location,
                                                              Random& random) {
    objectstore::Options options{.url = access.url,
                                 .endpoint = access.endpoint,
                                 .region = access.region,
                                 .ca_file = access.ca_file,
                                 .environment = access.environment};
    if (access.addressing == "path") options.addressing = objectstore::Addressing::kPath;
    if (access.addressing == "virtual") options.addressing = objectstore::Addressing::kVirtual;
    if (options.url.empty()) {
        constexpr std::string_view kBeforeEndpoint = " at ";
        const std::size_t at =
            location.starts_with("file:") ? std::string::npos : location.rfind(kBeforeEndpoint);
        options.url = location.substr(0, at);
        if (at != std::string::npos && options.endpoint.empty())
            options.endpoint = location.substr(at + kBeforeEndpoint.size());
    }
    if (options.url.empty())
        return Error{Errc::kInvalidArgument, "the metadata does not have its location"};
    return objectstore::open(options, env, system_clock(), random);
}

}  // namespace

void check_uploads(env::Env& env, const std::optional<BucketAccess>& access, Plan& plan) {
    if (plan.uploads.empty()) return;
    SystemRandom random;
    Result<std::unique_ptr<objectstore::ObjectStore>> store =
        Error{Errc::kInvalidArgument, "no access to it was given"};
    if (access) store = open_bucket(env, *access, plan.bucket_location, random);
    Report& report = plan.report;
    Status outage = store ? Status() : store.error();
    auto next = plan.uploads.begin();
    if (store) {
        broker::RemoteContext remote(**store, {});
        for (; next != plan.uploads.end(); ++next) {
            const Status read =
                broker::read_back(remote, next->partition, next->extent, Offset{next->range.begin},
                                  Offset{next->range.end});
            if (!read && !broker::is_damage(read.error())) outage = read;
            if (!outage) break;
            add_range(read ? report.in_object_store : report.damaged, next->range);
        }
    }
    if (outage) return;
    report.object_store_error = outage.error().message;
    for (; next != plan.uploads.end(); ++next) add_range(report.unverified, next->range);
}

}  // namespace walrus::recovery
