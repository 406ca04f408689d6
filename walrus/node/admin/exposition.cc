#include "walrus/node/admin/exposition.h"

#include "walrus/protocol/utf8.h"

namespace walrus::node {
namespace {

// Returns the size of the UTF-8 character at the start of `text`, or 0 if there is none.
std::size_t character_size(std::string_view text) {
    const auto lead = static_cast<unsigned char>(text.front());
    if (lead < 0x80) return 1;
    const std::size_t size = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
    return protocol::is_utf8(text.substr(0, size)) ? size : 0;
}

std::string escaped_label(std::string_view value) {
    std::string out;
    while (!value.empty()) {
        const auto first = static_cast<unsigned char>(value.front());
        const std::size_t size = character_size(value);
        if (first == '\n') {
            out += "\\n";
        } else if (size == 0 || first < 0x20 || first == 0x7F || value.starts_with("\\x")) {
            fmt::format_to(std::back_inserter(out), "\\\\x{:02x}", first);
        } else {
            if (first == '"' || first == '\\') out += '\\';
            out += value.substr(0, size);
        }
        value.remove_prefix(size == 0 ? 1 : size);
    }
    return out;
}

}  // namespace

void Exposition::family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    type_ = type;
    help_ = help;
    fmt::format_to(std::back_inserter(text_), "# HELP {0} {2}\n# TYPE {0} {1}\n", name, type, help);
    samples_begin_ = text_.size();
}

void Exposition::alias(std::string_view name) {
    const std::string samples = text_.substr(samples_begin_);
    const std::size_t name_size = name_.size();
    family(name, std::string(type_), fmt::format("{} Same as {}.", help_, name_));
    for (std::size_t line = 0; line < samples.size();) {
        const std::size_t end = samples.find('\n', line) + 1;
        text_.append(name).append(samples, line + name_size, end - line - name_size);
        line = end;
    }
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
