import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.SocketTimeoutException;
import java.net.URI;
import org.junit.Test;

/** A test that orders its own faults. Run it with {@code master junit.txt}. */
public class CountersTest {
    /** Runs a script line, and fails the test if the line is invalid or fails. */
    static void order(String line) throws IOException {
        var post = (HttpURLConnection) URI.create(System.getenv("SPLITBRAIN_URL")).toURL().openConnection();
        post.setDoOutput(true);
        post.getOutputStream().write(line.getBytes(UTF_8));
        assertEquals(line, 200, post.getResponseCode());
    }

    @Test
    public void aLateResponseIsDiscarded() throws IOException {
        try (var counters = new Counters("s1")) {
            assertEquals(100, counters.add("apples", 100));
            order("pause s1");
            assertThrows(SocketTimeoutException.class, () -> counters.add("apples", 1));
            order("resume s1");
            assertEquals(7, counters.add("pears", 7));
        }
    }
}
