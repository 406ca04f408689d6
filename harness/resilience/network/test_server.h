// Real programs at their places in a network: one that echoes, one that asks it.
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/network/network.h"
#include "walrus/base/assert.h"

namespace walrus::harness {

// A child of this process that talks by lines.
class PlacedProgram {
public:
    PlacedProgram(Network& network, std::uint32_t node, const std::string& script,
                  const std::vector<std::string>& arguments) {
        std::vector<std::string> words = network.place(node).command_prefix;
        words.insert(words.end(), {"/usr/bin/python3", "-u", "-c", script});
        words.insert(words.end(), arguments.begin(), arguments.end());
        std::vector<char*> pointers;
        for (std::string& word : words) pointers.push_back(word.data());
        pointers.push_back(nullptr);
        int in[2];
        int out[2];
        WALRUS_ASSERT(::pipe2(in, O_CLOEXEC) == 0);
        WALRUS_ASSERT(::pipe2(out, O_CLOEXEC) == 0);
        pid_ = ::fork();
        if (pid_ == 0) {
            ::prctl(PR_SET_PDEATHSIG, SIGKILL);
            ::dup2(in[0], STDIN_FILENO);
            ::dup2(out[1], STDOUT_FILENO);
            ::execv(pointers[0], pointers.data());
            ::_exit(127);
        }
        ::close(in[0]);
        ::close(out[1]);
        in_ = FileDescriptor(in[1]);
        out_ = FileDescriptor(out[0]);
        const NodePlace place = network.place(node);
        if (place.started) place.started(pid_);
    }
    ~PlacedProgram() {
        ::kill(pid_, SIGKILL);
        ::waitpid(pid_, nullptr, 0);
    }
    PlacedProgram(const PlacedProgram&) = delete;
    PlacedProgram& operator=(const PlacedProgram&) = delete;

    pid_t pid() const { return pid_; }
    void say(const std::string& line) const {
        const std::string text = line + "\n";
        WALRUS_ASSERT(::write(in_.get(), text.data(), text.size()) == ssize_t(text.size()));
    }
    // Waits for it.
    std::string line() const {
        std::string text;
        for (char c = 0; ::read(out_.get(), &c, 1) == 1 && c != '\n';) text += c;
        return text;
    }
    bool has_spoken() const {
        pollfd out{.fd = out_.get(), .events = POLLIN, .revents = 0};
        return ::poll(&out, 1, 0) > 0;
    }

private:
    pid_t pid_ = 0;
    FileDescriptor in_;
    FileDescriptor out_;
};

// Says at which port it listens, then echoes on every connection.
inline constexpr const char* kEcho = R"(
import socket, sys, threading
def serve(peer):
    while data := peer.recv(4096):
        peer.sendall(data)
listener = socket.create_server((sys.argv[1], 0))
print(listener.getsockname()[1])
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
)";
// Sends each line there and says what comes back.
inline constexpr const char* kAsk = R"(
import socket, sys
server = socket.create_connection((sys.argv[1], int(sys.argv[2])))
answers = server.makefile()
for line in sys.stdin:
    server.sendall(line.encode())
    print(answers.readline().strip())
)";

}  // namespace walrus::harness
