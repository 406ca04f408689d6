// Ends walrusd with an explanation when it cannot get a thread, memory or a file descriptor.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <exception>
#include <new>
#include <system_error>

namespace walrus::node {

// Threads and event loops are created in many places, and report a lack of resources only by an
// exception.  The handler allocates nothing, because memory may be what is lacking.
template <int ExitCode>
void explain_exhausted_resources() {
    static const std::terminate_handler kPrevious = std::get_terminate();
    std::set_terminate([] {
        const auto report = [](const char* cause) {
            std::fprintf(stderr,
                         "walrusd: cannot get a thread, memory or a file descriptor (%s); lower "
                         "the settings loops and shards, or raise the limits of the process "
                         "(ulimit -d, -v, -u and -n, or TasksMax)\n",
                         cause);
            ::_exit(ExitCode);
        };
        try {
            if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
        } catch (const std::bad_alloc&) {
            report("out of memory");
        } catch (const std::system_error& error) {
            const int code = error.code().value();
            if (code == EAGAIN || code == ENOMEM || code == EMFILE || code == ENFILE)
                report(error.what());
        } catch (...) {
            kPrevious();
        }
        kPrevious();
    });
}

}  // namespace walrus::node
