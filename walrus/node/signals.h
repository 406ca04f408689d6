// Signal handling of the walrusd process.
#pragma once

#include <csignal>
#include <functional>
#include <initializer_list>
#include <thread>

#include "walrus/base/thread_name.h"
#include "walrus/net/asio_loop.h"

namespace walrus::node {

// Blocks (SIG_BLOCK) or unblocks (SIG_UNBLOCK) signals in this thread and in the threads that it
// starts later.  A signal that arrives while it is blocked takes effect afterwards.
inline void hold_signals(int how, std::initializer_list<int> signals) {
    sigset_t set;
    sigemptyset(&set);
    for (const int signal : signals) sigaddset(&set, signal);
    ::pthread_sigmask(how, &set, nullptr);
}

// Ignores the signals that would end the process by accident: those meant for another program, and
// those for a file size limit or a closed pipe, where the write then fails.  Keeps existing
// handlers.
inline void ignore_stray_signals() {
    for (const int signal :
         {SIGALRM, SIGIO, SIGPIPE, SIGPROF, SIGPWR, SIGUSR1, SIGUSR2, SIGVTALRM, SIGXFSZ}) {
        struct sigaction action {};
        ::sigaction(signal, nullptr, &action);
        if (action.sa_handler == SIG_DFL) ::signal(signal, SIG_IGN);
    }
}

// Receives SIGTERM, SIGINT and SIGHUP on its own thread, so that a second signal stops the broker
// even if the event loop is busy.
class SignalThread {
public:
    explicit SignalThread(const std::function<void(int)>& on_signal) {
        loop_.watch_signals({SIGTERM, SIGINT, SIGHUP}, on_signal);
        thread_ = std::thread([this] {
            set_thread_name("signals");
            loop_.run();
        });
    }
    ~SignalThread() {
        loop_.stop();
        thread_.join();
    }
    SignalThread(const SignalThread&) = delete;
    SignalThread& operator=(const SignalThread&) = delete;

private:
    net::AsioLoop loop_;
    std::thread thread_;
};

}  // namespace walrus::node
