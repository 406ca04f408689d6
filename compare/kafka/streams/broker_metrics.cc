#include "compare/kafka/streams/broker_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "compare/kafka/admin_api.h"
#include "harness/driver/parallel.h"
#include "harness/workload/scraped_cost.h"
#include "walrus/base/text.h"
#include "walrus/http/url.h"

namespace walrus::compare {
namespace {

constexpr std::uint32_t kScrapeThreads = 64;

Result<std::string> fetch_metrics_page(const KafkaOptions& options, const std::string& url,
                                       std::uint64_t timeout_ms) {
    auto response = admin_get({.url = url,
                               .token_file = options.admin_token_file,
                               .tls_properties = admin_properties(options)},
                              "", timeout_ms);
    if (!response) return std::move(response).error();
    if (!response->is_ok()) return response->as_error(Errc::kIo);
    if (const auto process = harness::parse_process_metrics(response->body); !process)
        return Error{Errc::kIo, fmt::format("GET {}: {}", url, process.error().message)};
    return std::move(response->body);
}

}  // namespace

Result<std::vector<std::string>> parse_metrics_urls(std::string setting) {
    std::ranges::replace(setting, ',', ' ');
    std::vector<std::string> urls;
    for (std::string url : split_words(setting)) {
        if (url.find("://") == std::string::npos) url.insert(0, "http://");
        if (url.find('/', url.find("://") + 3) == std::string::npos) url += "/metrics";
        // The message does not quote the entry, because it may have a password.
        if (!http::parse_web_address(url)) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("setting metrics: entry {} must be HOST:PORT, or an http or "
                                     "https URL without a user name",
                                     urls.size() + 1)};
        }
        if (std::ranges::count(urls, url) > 0) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("setting metrics: {} is listed twice; list each broker once", url)};
        }
        urls.push_back(std::move(url));
    }
    return urls;
}

Result<std::vector<std::string>> fetch_broker_metrics(const KafkaOptions& options,
                                                      std::uint64_t timeout_ms) {
    std::vector<std::string> pages(options.metrics_urls.size());
    const Status fetched =
        harness::run_in_parallel(pages.size(), kScrapeThreads, [&](std::uint64_t i) -> Status {
            auto page = fetch_metrics_page(options, options.metrics_urls[i], timeout_ms);
            if (!page) return std::move(page).error();
            pages[i] = std::move(*page);
            return {};
        });
    if (fetched) return pages;
    return Error{Errc::kIo,
                 fmt::format("cannot read the brokers' metrics: {}. Check the endpoint, or remove "
                             "--metrics to measure without the brokers' costs",
                             fetched.error().message)};
}

}  // namespace walrus::compare
