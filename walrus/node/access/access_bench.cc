// The cost of an authorization check and of a change, by the number of stored ACLs.
#include <benchmark/benchmark.h>

#include "walrus/node/access/test_notebook.h"

namespace walrus::node {
namespace {

void check_acl(benchmark::State& state) {
    StoredAccess access;
    access.guard.set_rules(Rules::parse("", "super admin").value());
    access.add_numbered_acls(static_cast<std::uint64_t>(state.range(0)));
    Caller caller(access.guard, "10.0.0.7:1");
    caller.set_name("CN=service-0");
    while (state.KeepRunning())
        if (!caller.may(Operation::kRead, Resource::kTopic, "orders.5.events.eu"))
            state.SkipWithError("the ACL has no effect");
}
BENCHMARK(check_acl)->Arg(10)->Arg(250'000)->Iterations(1'000'000);

// This covers planning two commands and updating the indexes, but not Raft.
void delete_and_create_acl(benchmark::State& state) {
    StoredAccess access;
    access.add_numbered_acls(static_cast<std::uint64_t>(state.range(0)));
    const Acl acl = StoredAccess::numbered_acl(5);
    while (state.KeepRunning())
        if (!access.commit({.removed_acls = {acl}}) || !access.commit({.added_acls = {acl}}))
            state.SkipWithError("the change has failed");
}
BENCHMARK(delete_and_create_acl)->Arg(10)->Arg(1'000)->Arg(250'000)->Iterations(1'000);

}  // namespace
}  // namespace walrus::node
