// Runs any sequence of SASL steps.  Only a client that knows the password may be authenticated.
//
// The input is a list of steps.  Each has one byte for its kind, one byte for its length, and that
// many bytes of message.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "walrus/node/kafka/sasl.h"

namespace walrus::node::kafka {
namespace {

using protocol::ScramHash;

enum class StepKind : std::uint8_t {
    kHandshake,      // The message chooses the mechanism and the version.
    kRaw,            // The message is sent as it is.
    kFirst,          // The message follows the start of a valid client-first-message.
    kFinal,          // The message is the proof of an otherwise valid client-final-message.
    kPlainPassword,  // The message is the password of a valid PLAIN message.
    kCount,
};

// Longer than any message, so that the fuzzer cannot find it.
std::string password() {
    std::string text(1'000, 'p');
    return text;
}

Admission make_admission() {
    SeededRandom random(1);
    std::string file;
    for (const ScramHash hash : {ScramHash::kSha256, ScramHash::kSha512}) {
        const auto secret =
            protocol::make_secret(hash, password(), "0123456789abcdef", protocol::kFewestRounds);
        file.append("alice ").append(protocol::mechanism_name(hash)).append(" ");
        file.append(protocol::secret_text(secret)).append("\n");
    }
    return {.users = Users::parse("users.txt", file, random).value(), .takes_passwords = true};
}

void run(std::string_view input) {
    constexpr std::array kMechanisms = {"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"};
    constexpr int kMaxSteps = 8;  // Each PLAIN step costs thousands of hashes.
    static const Admission kAdmission = make_admission();
    SeededRandom random(2);
    Sasl sasl;
    std::string challenge;
    for (int step = 0; step < kMaxSteps && input.size() >= 2; ++step) {
        const auto kind = static_cast<StepKind>(static_cast<std::uint8_t>(input[0]) %
                                                static_cast<std::uint8_t>(StepKind::kCount));
        std::string message(input.substr(2, static_cast<std::uint8_t>(input[1])));
        input.remove_prefix(2 + message.size());
        if (kind == StepKind::kHandshake) {
            const std::size_t choice = message.size() / 2;
            sasl.begin(kAdmission, random, static_cast<std::int16_t>(message.size() % 2),
                       choice < kMechanisms.size() ? kMechanisms[choice] : message);
            continue;
        }
        if (kind == StepKind::kFirst) message.insert(0, "n,,n=alice,r=");
        if (kind == StepKind::kFinal)
            message.insert(0, "c=biws," + challenge.substr(0, challenge.find(',')) + ",p=");
        if (kind == StepKind::kPlainPassword) message.insert(0, std::string("\0alice\0", 7));
        challenge = sasl.step(as_bytes(message), 0).text;
        if (sasl.has_logged_in()) std::abort();
    }
}

}  // namespace
}  // namespace walrus::node::kafka

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::node::kafka::run({reinterpret_cast<const char*>(data), size});
    return 0;
}
