#include "walrus/node/admin/exposition.h"

namespace walrus::node {
namespace {

std::string escaped_label(std::string_view value) {
    std::string out;
    for (const char c : value) {
        if (c == '\n') {
            out += "\\n";
            continue;
        }
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    return out;
}

}  // namespace

void Exposition::family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    fmt::format_to(std::back_inserter(text_), "# HELP {0} {2}\n# TYPE {0} {1}\n", name, type, help);
}

void Exposition::add_name(const Labels& labels, std::string_view suffix) {
    text_ += name_;
    text_ += suffix;
    for (std::size_t i = 0; i < labels.size(); ++i)
        fmt::format_to(std::back_inserter(text_), "{}{}=\"{}\"", i == 0 ? '{' : ',',
                       labels[i].first, escaped_label(labels[i].second));
    if (!labels.empty()) text_ += '}';
}

void Exposition::histogram(std::string_view name, std::string_view help,
                           const broker::LatencyHistogram& histogram) {
    family(name, "histogram", help);
    std::uint64_t below = 0;
    for (std::size_t i = 0; i + 1 < broker::LatencyHistogram::kBuckets; ++i) {
        below += histogram.in_bucket(i);
        const double bound = static_cast<double>(histogram.bound_us(i)) / 1e6;
        sample({{"le", fmt::format("{}", bound)}}, below, "_bucket");
    }
    sample({{"le", "+Inf"}}, histogram.count(), "_bucket");
    sample({}, static_cast<double>(histogram.sum_ns()) / 1e9, "_sum");
    sample({}, histogram.count(), "_count");
}

}  // namespace walrus::node
