#include "walrus/node/kafka/users.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/text.h"
#include "walrus/node/access/access_state.h"

namespace walrus::node::kafka {
namespace {

constexpr std::size_t kSaltBytes = 16;

std::string random_bytes(Random& random, std::size_t count) {
    std::string bytes;
    while (bytes.size() < count) {
        std::byte raw[sizeof(std::uint64_t)];
        store_le(raw, random.next());
        bytes.append(reinterpret_cast<const char*>(raw), sizeof raw);
    }
    bytes.resize(count);
    return bytes;
}

}  // namespace

Result<std::shared_ptr<const Users>> Users::parse(const std::string& path, std::string_view text,
                                                  Random& random) {
    const auto users = std::make_shared<Users>();
    users->strangers_key_ = random_bytes(random, kSaltBytes);
    std::string problems;
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
        text.remove_prefix(line.size());
        text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(text.size(), 1));
        const std::vector<std::string> words = split_words(std::string(line));
        if (words.empty() || words[0].starts_with('#')) continue;
        const auto refuse = [&](const std::string& why) {
            problems += fmt::format("{}users_file: {}:{}: {}", problems.empty() ? "" : "\n", path,
                                    number, why);
        };
        if (words.size() != 3) {
            refuse(
                "expected a user name, a mechanism and a SCRAM credential; `walrus-cli users line "
                "NAME` prints such a line");
            continue;
        }
        const auto hash = protocol::parse_mechanism(words[1]);
        if (!hash) {
            refuse(hash.error().message);
            continue;
        }
        const auto secret = protocol::parse_secret(*hash, words[2]);
        if (!secret)
            refuse(secret.error().message);
        else if (!users->secrets_.emplace(std::pair(words[0], *hash), *secret).second)
            refuse(fmt::format("user '{}' already has a {} credential", words[0], words[1]));
    }
    if (!problems.empty()) return Error{Errc::kInvalidArgument, problems};
    return std::shared_ptr<const Users>(users);
}

std::shared_ptr<const Users> Users::from_passwords(
    const std::map<std::string, std::string>& passwords, Random& random) {
    auto users = std::make_shared<Users>();
    users->strangers_key_ = random_bytes(random, kSaltBytes);
    for (const auto& [name, password] : passwords)
        for (const auto hash : {protocol::ScramHash::kSha256, protocol::ScramHash::kSha512})
            users->secrets_[{name, hash}] = protocol::make_secret(
                hash, password, random_bytes(random, kSaltBytes), protocol::kFewestRounds);
    return users;
}

protocol::ScramSecret Users::secret_of(const std::string& user, protocol::ScramHash hash) const {
    if (const auto found = secrets_.find({user, hash}); found != secrets_.end())
        return found->second;
    // One round: nobody's password is in it, and it must take no longer than the lookup of a user.
    protocol::ScramSecret secret = protocol::make_secret(hash, user, strangers_key_, 1);
    secret.salt = secret.server_key.substr(0, kSaltBytes);
    secret.stored_key.assign(secret.stored_key.size(), '\0');  // No key has this hash.
    secret.rounds = secrets_.empty() ? protocol::kFewestRounds : secrets_.begin()->second.rounds;
    return secret;
}

std::optional<protocol::ScramSecret> Admission::secret(const std::string& user,
                                                       protocol::ScramHash hash) const {
    const auto& all = users->all();
    if (const auto found = all.find({user, hash}); found != all.end()) return found->second;
    const auto first = all.lower_bound({user, {}});
    const bool is_in_file = first != all.end() && first->first.first == user;
    return is_in_file || guard == nullptr ? std::nullopt : guard->stored()->secret(user, hash);
}

}  // namespace walrus::node::kafka
