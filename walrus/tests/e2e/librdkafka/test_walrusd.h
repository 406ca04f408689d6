// A walrusd of a test: a child process on ports of its own, ended for certain.
#pragma once

#include <build_paths.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "walrus/base/assert.h"

extern char** environ;

namespace walrus::node {

// A port that the kernel gives to no other socket while the server is down.  A bound socket that
// does not listen holds it, and walrusd can still listen there because it sets SO_REUSEADDR.
class ReservedPort {
public:
    ReservedPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
        address_.sin_family = AF_INET;
        address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        auto* address = reinterpret_cast<sockaddr*>(&address_);
        socklen_t size = sizeof address_;
        const int on = 1;
        const bool is_reserved =
            ::bind(socket_, address, size) == 0 && ::getsockname(socket_, address, &size) == 0 &&
            ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0;
        WALRUS_ASSERT(is_reserved);
    }
    ~ReservedPort() { ::close(socket_); }
    ReservedPort(const ReservedPort&) = delete;
    ReservedPort& operator=(const ReservedPort&) = delete;

    std::string number() const { return std::to_string(ntohs(address_.sin_port)); }

private:
    const int socket_;
    sockaddr_in address_{};
};

// Makes its data directory anew, and removes it at the end.
class TestWalrusd {
public:
    explicit TestWalrusd(std::string name) : directory_("walrusd_test_data/" + std::move(name)) {
        std::filesystem::remove_all(directory_);
        std::filesystem::create_directories(directory_);
        start();
    }
    ~TestWalrusd() {
        end(SIGKILL);
        std::filesystem::remove_all(directory_);
    }
    TestWalrusd(const TestWalrusd&) = delete;
    TestWalrusd& operator=(const TestWalrusd&) = delete;

    // Returns when it is ready; the port of an earlier start is used again.
    void start() {
        int ends[2];
        WALRUS_ASSERT(::pipe2(ends, O_CLOEXEC) == 0);
        posix_spawn_file_actions_t actions;
        posix_spawn_file_actions_init(&actions);
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
        const std::string log = directory_ + "/log";
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, log.c_str(),
                                         O_WRONLY | O_CREAT | O_APPEND, 0644);
        std::vector<std::string> words = {WALRUSD_PROGRAM,
                                          "--data-dir",
                                          directory_ + "/data",
                                          "--client-port",
                                          "0",
                                          "--kafka-port",
                                          kafka_port_.number(),
                                          "--admin-port",
                                          "0"};
        std::vector<char*> arguments;
        for (std::string& word : words) arguments.push_back(word.data());
        arguments.push_back(nullptr);
        const int error =
            ::posix_spawn(&pid_, WALRUSD_PROGRAM, &actions, nullptr, arguments.data(), environ);
        posix_spawn_file_actions_destroy(&actions);
        ::close(ends[1]);
        WALRUS_ASSERT(error == 0);
        read_ready_line(ends[0]);
    }

    // Kills it, or asks it to stop; returns the status of waitpid.
    int end(int signal) {
        if (pid_ == 0) return 0;
        ::kill(pid_, signal);
        int status = 0;
        ::waitpid(pid_, &status, 0);
        pid_ = 0;
        expect_no_sanitizer_report();
        return status;
    }

    const std::string& kafka() const { return kafka_; }  // "127.0.0.1:port"

private:
    void expect_no_sanitizer_report() const {
        std::string log;
        std::getline(std::ifstream(directory_ + "/log"), log, '\0');
        for (const char* marker : {"Sanitizer: ", ": runtime error: "})
            EXPECT_EQ(log.find(marker), std::string::npos) << log;
    }
    void read_ready_line(int out) {
        std::FILE* lines = ::fdopen(out, "r");
        char line[512];
        std::string ready;
        while (ready.find(" ready ") == std::string::npos &&
               std::fgets(line, sizeof line, lines) != nullptr)
            ready = line;
        std::fclose(lines);
        const std::size_t begin = ready.find("kafka=");
        WALRUS_ASSERT(begin != std::string::npos);  // It ended; its log says why.
        kafka_ = ready.substr(begin + 6, ready.find(' ', begin) - begin - 6);
    }

    const std::string directory_;
    const ReservedPort kafka_port_;
    std::string kafka_;
    pid_t pid_ = 0;
};

}  // namespace walrus::node
