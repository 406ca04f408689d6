package walrus.suite;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.SocketFactory;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/**
 * Forwards connections to one listener of walrusd, and shifts the broker ids. It can add TLS,
 * which Walrus requires for SASL/PLAIN, and authenticate in place of a principal builder class.
 */
final class Relay {
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(10_000);

    final int port = newPort();
    final int brokerPort = newPort();
    final boolean addsTls;
    /** The user that each connection authenticates as, or null. */
    final String user;
    private ServerSocket server;

    private interface Job {
        void run() throws Exception;
    }

    Relay(boolean addsTls, String user) {
        this.addsTls = addsTls;
        this.user = user;
    }

    /** The network namespace is private, so all ports below the ephemeral range are free. */
    static int newPort() {
        return NEXT_PORT.getAndIncrement();
    }

    void open() throws IOException {
        var listening = new ServerSocket(port, 200, LOOPBACK);
        server = listening;
        spawn(() -> {
            while (true) {
                var client = listening.accept();
                spawn(() -> forwardRequests(client));
            }
        });
    }

    void close() throws IOException {
        server.close();
    }

    /** Sends one request through this relay, and returns the response. */
    ApiMessage call(ApiMessage request, int version) throws IOException {
        try (var socket = new Socket(LOOPBACK, port)) {
            socket.setSoTimeout(60_000);
            return exchange(socket, request, version);
        }
    }

    private void forwardRequests(Socket client) throws Exception {
        var factory = addsTls ? Credentials.tls() : SocketFactory.getDefault();
        try (client; var broker = factory.createSocket(LOOPBACK, brokerPort)) {
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            if (user != null) {
                var token = ("\0" + user + "\0" + Credentials.password(user)).getBytes();
                exchange(broker, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
                exchange(broker, new SaslAuthenticateRequestData().setAuthBytes(token), 1);
            }
            var inFlight = new ConcurrentHashMap<Integer, RequestHeader>();
            spawn(() -> forwardResponses(broker, client, inFlight));
            while (true) {
                var frame = read(client);
                try {
                    var header = RequestHeader.parse(frame);
                    inFlight.put(header.correlationId(), header);
                    var body = header.apiKey().messageType.newRequest();
                    frame = BrokerIds.TO_WALRUS.shift(frame, body, header.apiVersion());
                } catch (RuntimeException invalid) {
                    // The broker gets an invalid request unchanged.
                }
                write(broker, frame);
            }
        }
    }

    private static void forwardResponses(Socket broker, Socket client,
                                         Map<Integer, RequestHeader> inFlight) throws Exception {
        try (client) {
            while (true) {
                var frame = read(broker);
                var header = inFlight.remove(frame.getInt(0));
                if (header != null) {
                    ResponseHeader.parse(frame, header.toResponseHeader().headerVersion());
                    var body = header.apiKey().messageType.newResponse();
                    frame = BrokerIds.TO_TEST.shift(frame, body, header.apiVersion());
                }
                write(client, frame);
            }
        }
    }

    private static ApiMessage exchange(Socket socket, ApiMessage request, int version)
            throws IOException {
        var api = ApiKeys.forId(request.apiKey());
        var header = new RequestHeader(api, (short) version, "relay", 1);
        write(socket, RequestUtils.serialize(
            header.data(), header.headerVersion(), request, (short) version));
        return AbstractResponse.parseResponse(read(socket), header).data();
    }

    private static ByteBuffer read(Socket socket) throws IOException {
        var input = new DataInputStream(socket.getInputStream());
        var size = new byte[Integer.BYTES];
        input.readFully(size);
        var frame = new byte[ByteBuffer.wrap(size).getInt()];
        input.readFully(frame);
        return ByteBuffer.wrap(frame);
    }

    private static void write(Socket socket, ByteBuffer frame) throws IOException {
        var bytes = ByteBuffer.allocate(Integer.BYTES + frame.limit());
        socket.getOutputStream().write(bytes.putInt(frame.limit()).put(frame.rewind()).array());
    }

    private static void spawn(Job job) {
        var thread = new Thread(() -> {
            try {
                job.run();
            } catch (IOException closed) {
                // The client or the broker has closed its socket.
            } catch (Exception error) {
                error.printStackTrace();
            }
        }, "relay");
        thread.setDaemon(true);
        thread.start();
    }
}
