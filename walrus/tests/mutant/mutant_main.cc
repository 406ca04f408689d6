// walrusd-mutant: walrusd with one deliberate defect.  For the harness's own tests; never
// installed.
//
//   walrusd-mutant --defect=NAME [arguments of walrusd]
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "walrus/tests/mutant/defects.h"

int walrusd_main(int argc, char** argv);  // main() of walrus/node/main.cc, which CMake renames.

namespace {

constexpr std::string_view kOption = "--defect=";
constexpr int kUsage = 2;

const walrus::node::KnownDefect* find_defect(std::string_view name) {
    for (const auto& defect : walrus::node::known_defects()) {
        if (defect.name == name) return &defect;
    }
    return nullptr;
}

int complain() {
    std::fputs("walrusd-mutant: needs --defect=NAME, one of:", stderr);
    for (const auto& defect : walrus::node::known_defects()) {
        std::fprintf(stderr, " %.*s", static_cast<int>(defect.name.size()), defect.name.data());
    }
    std::fputs("\n", stderr);
    return kUsage;
}

}  // namespace

int main(int argc, char** argv) {
    const walrus::node::KnownDefect* chosen = nullptr;
    std::vector<char*> rest;
    for (int i = 0; i < argc; ++i) {
        const std::string_view argument = argv[i];
        if (!argument.starts_with(kOption)) {
            rest.push_back(argv[i]);
            continue;
        }
        chosen = find_defect(argument.substr(kOption.size()));
        if (chosen == nullptr) return complain();
    }
    if (chosen == nullptr) return complain();
    chosen->switch_on();
    const int count = static_cast<int>(rest.size());
    rest.push_back(nullptr);
    return walrusd_main(count, rest.data());
}
