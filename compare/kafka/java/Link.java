import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;

/** The frames of one connection. One thread receives, and any thread may send. */
final class Link {
    /** A frame under construction. It is not thread-safe. */
    static final class Frame {
        private ByteBuffer buffer = allocate(1024).putInt(0);

        Frame type(char type) {
            reserve(1).put((byte) type);
            return this;
        }

        Frame int32(int value) {
            reserve(4).putInt(value);
            return this;
        }

        Frame int64(long value) {
            reserve(8).putLong(value);
            return this;
        }

        Frame bytes(byte[] value) {
            reserve(4 + value.length).putInt(value.length).put(value);
            return this;
        }

        Frame bytes(ByteBuffer value) {
            reserve(4 + value.remaining()).putInt(value.remaining()).put(value);
            return this;
        }

        /** Appends the messages of an exception and of its causes. */
        Frame reason(Throwable error) {
            StringBuilder text = new StringBuilder(error.getClass().getSimpleName());
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                text.append(": ").append(cause.getMessage());
            }
            return bytes(text.toString().getBytes(StandardCharsets.UTF_8));
        }

        boolean isEmpty() {
            return buffer.position() == 4;
        }

        private ByteBuffer reserve(int size) {
            if (buffer.remaining() < size) {
                buffer = allocate(2 * (buffer.position() + size)).put(buffer.flip());
            }
            return buffer;
        }
    }

    private final SocketChannel channel;
    private ByteBuffer input = allocate(1024);

    Link(SocketChannel channel) {
        this.channel = channel;
    }

    /**
     * Returns the next frame, which is valid until the next call. The harness never sends a frame
     * before the previous one has been answered, so a read cannot run into the next frame.
     */
    ByteBuffer receive() throws IOException {
        input.clear();
        fill(4);
        int size = 4 + input.getInt(0);
        if (input.capacity() < size) {
            input = allocate(size + size / 2).put(input.flip());
        }
        fill(size);
        return input.flip().position(4);
    }

    /** Sends the frame and empties it. */
    synchronized void send(Frame frame) throws IOException {
        ByteBuffer buffer = frame.buffer.flip();
        buffer.putInt(0, buffer.limit() - 4);
        while (buffer.hasRemaining()) {
            channel.write(buffer);
        }
        buffer.clear().putInt(0);
    }

    static byte[] bytes(ByteBuffer frame) {
        byte[] value = new byte[frame.getInt()];
        frame.get(value);
        return value;
    }

    static String text(ByteBuffer frame) {
        return new String(bytes(frame), StandardCharsets.UTF_8);
    }

    private void fill(int size) throws IOException {
        while (input.position() < size) {
            if (channel.read(input) < 0) {
                throw new EOFException();
            }
        }
    }

    private static ByteBuffer allocate(int size) {
        return ByteBuffer.allocateDirect(size).order(ByteOrder.LITTLE_ENDIAN);
    }
}
