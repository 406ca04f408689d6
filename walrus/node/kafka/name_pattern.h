// A client's regular expression, in RE2's syntax as Kafka has it: time is linear in the name, and
// memory is bounded.
#pragma once

#include <re2/re2.h>

#include <string>

namespace walrus::node::kafka {

class NamePattern {
public:
    explicit NamePattern(const std::string& text) : compiled_(text, options()) {}

    // "": it is one.
    const std::string& fault() const { return compiled_.error(); }
    bool matches(const std::string& name) const { return RE2::FullMatch(name, compiled_); }

private:
    static RE2::Options options() {
        RE2::Options quiet(RE2::Quiet);
        quiet.set_max_mem(1 << 20);
        return quiet;
    }

    RE2 compiled_;
};

}  // namespace walrus::node::kafka
