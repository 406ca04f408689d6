// Exposition: Prometheus' text format, version 0.0.4.  Names: app prefix, base units, _total for
// what only grows.
//
// A label value may hold any bytes.  Control characters other than a newline, bytes that are not
// UTF-8, and a backslash before an "x" become the text \xHH.  So a scrape is always valid, and
// different values stay different.
#pragma once

#include <fmt/format.h>

#include <iterator>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/broker/latency_histogram.h"

namespace walrus::node {

inline constexpr std::string_view kCounter = "counter";
inline constexpr std::string_view kGauge = "gauge";

using Labels = std::vector<std::pair<std::string_view, std::string>>;

class Exposition {
public:
    void family(std::string_view name, std::string_view type, std::string_view help);
    // Of the last family.
    template <class Value>
    void sample(const Labels& labels, Value value, std::string_view suffix = "") {
        add_name(labels, suffix);
        text_ += fmt::format(" {}\n", value);  // format_to() would instantiate all of fmt here.
    }
    // A family with one sample.
    template <class Value>
    void one(std::string_view name, std::string_view type, std::string_view help, Value value) {
        family(name, type, help);
        sample({}, value);
    }
    // Repeats the last family with all its samples under another name.
    void alias(std::string_view name);
    void histogram(std::string_view name, std::string_view help,
                   const broker::LatencyHistogram& histogram);

    // Returns the text since the last call.  Further samples may continue the last family.
    std::string take() { return std::exchange(text_, {}); }

private:
    void add_name(const Labels& labels, std::string_view suffix);

    std::string text_;
    // These describe the last family.
    std::string name_;
    std::string type_;
    std::string help_;
    std::size_t samples_begin_ = 0;  // In text_.
};

}  // namespace walrus::node
