#include "walrus/node/admin/host_token_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>

#include "walrus/base/random.h"
#include "walrus/client/host_token.h"

namespace walrus::node {

Result<HostTokenFile> HostTokenFile::create(const std::string& path, const std::string& ip_address,
                                            std::uint16_t port) {
    SystemRandom random;
    std::string token = fmt::format("{:016x}{:016x}{:016x}{:016x}", random.next(), random.next(),
                                    random.next(), random.next());
    const std::string text =
        client::HostToken{token, ip_address, port, client::network_namespace_id()}.encode();
    std::remove(path.c_str());
    // mkostemp() creates a new file with mode 0600, regardless of the umask.
    std::string temporary = path + ".XXXXXX";
    const int descriptor = ::mkostemp(temporary.data(), O_CLOEXEC);
    File file(descriptor < 0 ? nullptr : ::fdopen(descriptor, "w"));
    if (file != nullptr && ::flock(descriptor, LOCK_EX | LOCK_NB) == 0 &&
        std::fputs(text.c_str(), file.get()) >= 0 && std::fflush(file.get()) == 0 &&
        std::rename(temporary.c_str(), path.c_str()) == 0)
        return HostTokenFile(std::move(file), std::move(token));
    const std::string cause = std::generic_category().message(errno);
    if (descriptor >= 0) std::remove(temporary.c_str());
    if (descriptor >= 0 && file == nullptr) ::close(descriptor);
    return Error{Errc::kIo,
                 fmt::format("cannot write the host token {}: {}; until that is corrected, "
                             "walrus-cli on this host needs the token of admin_token_file",
                             path, cause)};
}

}  // namespace walrus::node
