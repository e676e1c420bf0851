import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;

/** The client under test: counters in Redis, over one connection. */
final class Counters implements Closeable {
    private static final int TIMEOUT_MS = 5_000;

    private final String host;
    private Socket socket;
    private BufferedReader responses;

    Counters(String host) {
        this.host = host;
    }

    /** Adds to the counter with a one-word name, and returns its new value. */
    long add(String name, long amount) throws IOException {
        if (socket == null || socket.isClosed()) {
            socket = new Socket(host, 6379);
            socket.setSoTimeout(TIMEOUT_MS);
            responses = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8));
        }
        try {
            socket.getOutputStream().write(("INCRBY " + name + " " + amount + "\r\n").getBytes(UTF_8));
            String response = responses.readLine();
            if (response == null || !response.startsWith(":")) {
                throw new IOException("unexpected response: " + response);
            }
            return Long.parseLong(response.substring(1));
        } catch (IOException error) {
            // The response may still arrive, and the next request would read it.
            if (!"reuse".equals(System.getProperty("bug"))) {
                close();
            }
            throw error;
        }
    }

    @Override
    public void close() throws IOException {
        if (socket != null) {
            socket.close();
        }
    }
}
