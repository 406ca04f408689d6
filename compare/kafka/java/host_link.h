// HostLink: one connection to the Java client host.  README.md describes the protocol.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "harness/driver/file_descriptor.h"

namespace walrus::compare {

// A frame under construction.
class HostFrame {
public:
    HostFrame& type(char letter) { return append(letter); }
    HostFrame& int32(std::size_t value) { return append(static_cast<std::uint32_t>(value)); }
    HostFrame& int64(std::uint64_t value) { return append(value); }
    HostFrame& text(std::string_view value) {
        int32(value.size()).bytes_.append(value);
        return *this;
    }
    std::size_t size() const { return bytes_.size() - kHeaderBytes; }

private:
    friend class HostLink;
    static constexpr std::size_t kHeaderBytes = sizeof(std::uint32_t);

    template <class T>
    HostFrame& append(T value) {
        bytes_.append(reinterpret_cast<const char*>(&value), sizeof(value));
        return *this;
    }

    std::string bytes_ = std::string(kHeaderBytes, '\0');
};

// Reads the fields of a received frame.  A field after the frame's end is zero or empty.
class HostFields {
public:
    explicit HostFields(std::string_view frame) : rest_(frame) {}

    char type() { return number<char>(); }
    std::uint32_t int32() { return number<std::uint32_t>(); }
    std::int64_t int64() { return number<std::int64_t>(); }
    std::string_view text() { return next(int32()); }

private:
    std::string_view next(std::size_t size) {
        const std::string_view field = rest_.substr(0, size);
        rest_.remove_prefix(field.size());
        return field;
    }
    template <class T>
    T number() {
        T value = 0;
        next(sizeof(value)).copy(reinterpret_cast<char*>(&value), sizeof(value));
        return value;
    }

    std::string_view rest_;
};

// One thread may send while another receives.
class HostLink {
public:
    static Result<HostLink> connect(const std::string& socket);

    // Sends the frame and empties it.
    Status send(HostFrame& frame);
    // Returns the next frame, which is valid until the next call.  Fails with kClosed if the
    // connection has ended or the client has failed.
    Result<HostFields> receive();
    // Ends the connection, and so makes a waiting call fail.  Any thread may call it.
    void disconnect();
    // Tells the host to close the client, and waits up to `timeout_ms` until it has done so.
    // Returns true if the host has closed the connection, so that receive() cannot block.
    bool close_client(int timeout_ms);
    pid_t host_pid() const;

private:
    explicit HostLink(harness::FileDescriptor socket) : socket_(std::move(socket)) {}
    // Reads until `size` bytes follow begin_.
    Status fill(std::size_t size);

    harness::FileDescriptor socket_;
    std::string input_;
    std::size_t begin_ = 0;  // The bytes [begin_, end_) of input_ have not been returned yet.
    std::size_t end_ = 0;
};

}  // namespace walrus::compare
