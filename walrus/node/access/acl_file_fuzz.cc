// Parses any bytes as an ACL file and applies the result to a client.
//
// An accepted file must have no ACL that can never match.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "walrus/node/access/caller.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

void run(std::string_view text) {
    const auto rules = Rules::parse("acls.txt", text);
    if (!rules) return;
    for (const Rule& rule : (*rules)->all())
        if (rule.is_listed && !rule.why_ineffective().empty()) std::abort();
    if ((*rules)->all().empty()) return;
    testing::ManualLoop loop;
    Guard guard(loop);
    guard.set_rules(*rules);
    Caller caller(guard, "[::ffff:10.0.0.7]:40312");
    const Rule& last = (*rules)->all().back();
    caller.set_name(last.who);
    static_cast<void>(caller.may(Operation::kRead, Resource::kTopic, last.name));
}

}  // namespace
}  // namespace walrus::node

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::node::run({reinterpret_cast<const char*>(data), size});
    return 0;
}
