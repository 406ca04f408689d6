#include "walrus/client/cli/context.h"

#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <iostream>
#include <limits>

#include "walrus/base/amount.h"
#include "walrus/base/clock.h"
#include "walrus/base/printable.h"
#include "walrus/client/connection_settings.h"
#include "walrus/client/kafka_link.h"

namespace walrus::client {
namespace {

constexpr std::uint64_t kNsPerMs = 1'000'000;
constexpr std::uint64_t kShowAfterNs = 500 * kNsPerMs;
constexpr std::uint64_t kShowEveryNs = 200 * kNsPerMs;

ExitCode exit_code(Errc code) {
    switch (code) {
        case Errc::kInvalidArgument: return ExitCode::kUsage;
        case Errc::kNotFound: return ExitCode::kNotFound;
        case Errc::kTimeout:
        case Errc::kClosed:
        case Errc::kNotLeader: return ExitCode::kUnavailable;
        case Errc::kAlreadyExists:
        case Errc::kOutOfRange:
        case Errc::kTooLarge:
        case Errc::kNoSpace:
        case Errc::kResourceExhausted:
        case Errc::kBusy:
        case Errc::kIo:
        case Errc::kCorruption:
        case Errc::kUnsupported:
        case Errc::kPoisoned:
        case Errc::kFenced: break;
    }
    return ExitCode::kFailure;
}

const char* advice(Errc code) {
    switch (code) {
        case Errc::kClosed:
            return "is walrusd running there? Check --addr, --kafka and --admin, and add --tls-ca "
                   "if the broker requires TLS. `walrus-cli doctor` tests all three listeners.";
        case Errc::kTimeout:
            return "Try again, or increase --timeout. A broker that requires authentication also "
                   "causes timeouts: pass the credentials with -X.";
        case Errc::kNotLeader:
            return "Try again after a leader is elected. `walrus-cli cluster status` shows whether "
                   "brokers are down.";
        case Errc::kNotFound:
            return "To see what exists, run `walrus-cli topics list`, `groups list` or `cluster "
                   "brokers`.";
        case Errc::kUnsupported:
            return "The other side does not support this operation or format. Upgrade it.";
        case Errc::kNoSpace: return "The disk is full. Free some space and try again.";
        case Errc::kInvalidArgument: return "Run with --help for usage.";
        case Errc::kOutOfRange: return "`walrus-cli offsets TOPIC` shows the valid offsets.";
        case Errc::kTooLarge:
        case Errc::kAlreadyExists:
        case Errc::kResourceExhausted:
        case Errc::kBusy:
        case Errc::kIo:
        case Errc::kCorruption:
        case Errc::kPoisoned:
        case Errc::kFenced: break;
    }
    return nullptr;
}

volatile sig_atomic_t interrupt_seen = 0;

void on_interrupt(int) {
    interrupt_seen = 1;
}

}  // namespace

Result<KafkaOptions> Context::kafka_options() const {
    KafkaOptions options{.bootstrap = kafka_address, .timeout_ms = timeout_ms};
    options.client_id = "walrus-cli";
    if (!tls.empty()) options.tls = tls;
    WALRUS_RETURN_IF_ERROR(add_properties(options, properties));
    if (verbose)
        options.log = [](std::string_view text) {
            fmt::print(stderr, "librdkafka: {}\n", printable(text));
        };
    return options;
}

Result<ConnectionSettings> Context::connection() const {
    const auto options = kafka_options();
    if (!options) return options.error();
    return connection_settings(*options);
}

Result<TextClient> Context::connect_text() const {
    const auto address = parse_address(text_address, kDefaultTextPort);
    if (!address) return address.error();
    const auto settings = connection();
    if (!settings) return settings.error();
    auto client =
        TextClient::connect(*address, {.timeout_ms = timeout_ms, .connection = *settings});
    // On standard error, where it is in nobody's way: `get` prints the record and nothing else.
    if (client) note("\u2192 connected target: " + text_address);
    return client;
}

HttpOptions Context::http() const {
    return {timeout_ms, admin_token,
            admin_address.starts_with("https://") ? std::optional(tls) : std::nullopt, properties,
            data_directory_patterns(broker_variables)};
}

Result<HttpAnswer> Context::get(const std::string& path) const {
    const auto address = parse_http_address(admin_address, kDefaultAdminPort);
    if (!address) return address.error();
    return http_get(*address, path, http());
}

Result<HttpAnswer> Context::post(const std::string& path, const std::string& body) const {
    const auto address = parse_http_address(admin_address, kDefaultAdminPort);
    if (!address) return address.error();
    return http_post(*address, path, http(), body);
}

ExitCode Context::fail(const Error& error) const {
    std::cout.flush();
    fmt::print(stderr, "walrus-cli: {}\n", printable(error.message));
    const char* const text =
        is_login_error(error) ? "Check the sasl.* properties given with -X." : advice(error.code);
    // This timeout is a response of the broker, and names the next step itself.
    const bool has_advice = error.message.starts_with("the operation is still in progress");
    if (text != nullptr && !has_advice && !quiet) fmt::print(stderr, "  {}\n", text);
    return exit_code(error.code);
}

ExitCode Context::usage(std::string_view what) const {
    return fail({Errc::kInvalidArgument, std::string(what)});
}

void Context::note(std::string_view text) const {
    if (!quiet) fmt::print(stderr, "{}\n", printable(text));
}

void Context::warn(std::string_view text) const {
    std::cout.flush();
    fmt::print(stderr, "walrus-cli: warning: {}\n", printable(text));
}

ExitCode Context::finish(ExitCode code) const {
    std::cout.flush();
    if (std::cout.good()) return code;
    fmt::print(stderr, "walrus-cli: could not write to standard output\n");
    return ExitCode::kFailure;
}

bool Context::confirmed(std::string_view question) const {
    if (yes) return true;
    if (::isatty(STDIN_FILENO) == 0) {
        fmt::print(stderr,
                   "walrus-cli: this operation cannot be undone; pass --yes to confirm it\n");
        return false;
    }
    fmt::print(stderr, "{} [y/N] ", printable(question));
    std::string answer;
    std::getline(std::cin, answer);
    return answer == "y" || answer == "yes";
}

Result<std::uint32_t> parse_timeout_ms(std::string_view text) {
    const auto ms = parse_duration(text, TimeUnit::kMilliseconds, TimeUnit::kSeconds);
    if (!ms || *ms == 0 || *ms > std::numeric_limits<std::int32_t>::max() / 2)
        return Error{Errc::kInvalidArgument,
                     "duration \"" + std::string(text) +
                         "\" is invalid: expected a positive number with the unit ms, s, m or h"};
    return static_cast<std::uint32_t>(*ms);
}

// --- progress ---

void Progress::update(std::uint64_t records, std::uint64_t bytes) {
    if (!on_) return;
    const std::uint64_t now = system_clock().monotonic_ns();
    if (begin_ns_ == 0) begin_ns_ = now;
    if (now - begin_ns_ < kShowAfterNs || now - shown_ns_ < kShowEveryNs) return;
    shown_ns_ = now;
    visible_ = true;
    const double seconds = static_cast<double>(now - begin_ns_) / 1e9;
    fmt::print(stderr, "\r{}: {} records, {:.1f} MiB, {:.0f} records/s\x1b[K", what_, records,
               static_cast<double>(bytes) / (1 << 20), static_cast<double>(records) / seconds);
}

void Progress::clear() {
    if (visible_) fmt::print(stderr, "\r\x1b[K");
    visible_ = false;
}

// --- signals ---

void catch_interrupts() {
    struct sigaction action {};
    action.sa_handler = on_interrupt;
    // A second one ends the program; and what waits is woken (no SA_RESTART).
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
}

bool interrupted() {
    return interrupt_seen != 0;
}

void forget_interrupt() {
    interrupt_seen = 0;
    catch_interrupts();
}

}  // namespace walrus::client
