#include "walrus/net/peers/peer_wire.h"

#include <gtest/gtest.h>

#include <asio/io_context.hpp>
#include <functional>
#include <string>

#include "walrus/net/tls/test_certificates.h"

namespace walrus::net {
namespace {

// Keeps the first frame, and then stops the loop.
class FirstFrame final : public PeerWireUser {
public:
    explicit FirstFrame(AsioLoop& loop) : loop_(loop) {}

    void on_frame(const PeerFrame& frame) override { end(frame.payload); }
    void on_broken(std::string_view why) override { end(why); }
    void on_insecure(std::string_view why) override { end(why); }
    void end(std::string_view text) {
        text_ = text;
        loop_.stop();
    }
    const std::string& text() const { return text_; }

private:
    AsioLoop& loop_;
    std::string text_;
};

// The handshake then reads the frame ahead, so the socket never becomes readable.
TEST(PeerWire, AFrameArrivesAlthoughAWriteHasFinishedTheTlsHandshake) {
    AsioLoop loop;
    SeededRandom random(1);
    TestAuthority authority("ours");
    const auto tls =
        *TlsContext::load("test", TlsRole::kPeer, authority.issue(), ClientProof::kRequired);
    const auto context =
        std::make_shared<PeerContext>(PeerContext{.loop = loop, .random = random, .options = {}});
    context->tls = tls;
    asio::ip::tcp::acceptor acceptor(loop.context(), {asio::ip::address_v4::loopback(), 0});
    asio::ip::tcp::socket socket(loop.context());
    socket.connect(acceptor.local_endpoint());
    socket.non_blocking(true);
    socket.set_option(asio::ip::tcp::no_delay(true));
    const auto wire =
        std::make_shared<PeerWire>(context, acceptor.accept(), TlsSide::kListener, 1'000);
    TlsStream dialer(*tls, socket.native_handle(), TlsSide::kDialer);
    FirstFrame user(loop);

    std::string frame;
    append_peer_header(frame, {.kind = PeerFrameKind::kPing, .payload = "first"});
    frame += "first";

    std::function<void()> dial = [&] {
        std::error_code error;
        dialer.shake_hands(error);
        if (!dialer.is_open()) {
            loop.after_ms(0, [&] { loop.post(dial); });
            return;
        }
        const Bytes bytes = as_bytes(frame);
        EXPECT_EQ(dialer.write_some({&bytes, 1}, error), frame.size());
        // This posts the write, which runs before the loop looks at the socket again.
        wire->send(PeerFrameKind::kPing, 0, {});
    };
    wire->start(user);
    loop.post(dial);
    loop.after_ms(10'000, [&] { user.end("no frame has arrived"); });
    loop.run();
    wire->close();
    EXPECT_EQ(user.text(), "first");
}

}  // namespace
}  // namespace walrus::net
