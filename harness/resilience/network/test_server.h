// Real programs at their places in a network: one that echoes, one that asks it.
#pragma once

#include <unistd.h>

#include <string>
#include <vector>

#include "harness/driver/supervised_process.h"
#include "harness/resilience/network/network.h"
#include "walrus/base/assert.h"

namespace walrus::harness {

// A child of this process that talks by lines.
class PlacedProgram {
public:
    PlacedProgram(Network& network, std::uint32_t node, const std::string& script,
                  const std::vector<std::string>& arguments) {
        const NodePlace place = network.place(node);
        std::vector<std::string> words = place.command_prefix;
        words.insert(words.end(), {"/usr/bin/python3", "-u", "-c", script});
        words.insert(words.end(), arguments.begin(), arguments.end());
        auto pipes = PipedProcess::start({.arguments = words, .error = STDERR_FILENO});
        WALRUS_ASSERT(pipes.has_value());
        pipes_ = std::move(*pipes);
        if (place.started) place.started(pid());
    }

    pid_t pid() const { return pipes_.process()->pid(); }
    void say(const std::string& line) const { WALRUS_ASSERT(pipes_.send(line + "\n").has_value()); }
    // Waits for it.
    std::string line() const { return pipes_.read_line(-1).value_or(""); }
    // It consumes the line that it finds.
    bool has_spoken() const { return pipes_.read_line(0).has_value(); }

private:
    mutable PipedProcess pipes_;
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
