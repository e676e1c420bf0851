// The loops of loops.c, in Java.
import java.io.File;
import java.io.FileInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.Callable;

public class Loops {
    public static void main(String[] arguments) throws Exception {
        long amount = Long.parseLong(arguments[2]);
        var content = new FileInputStream("content");
        long start = System.currentTimeMillis();
        Map<String, Callable<Boolean>> polls = Map.of(
            "clock", () -> System.currentTimeMillis() >= start + amount * 1000,
            "print", () -> {
                System.out.println(".");
                return System.currentTimeMillis() >= start + amount * 1000;
            },
            "exists", () -> new File("stop").exists(),
            "tail", () -> content.read() >= 0,
            "reopen", () -> Files.readAllBytes(Path.of("content")).length > 0);
        var poll = polls.get(arguments[0]);
        long rounds = 0;
        if (arguments[1].equals("wait")) {
            while (!poll.call()) rounds++;
        } else {
            var records = new ArrayList<Boolean>();
            for (; rounds < amount; rounds++) records.add(poll.call());
        }
        System.out.println((System.currentTimeMillis() - start) + " " + rounds);
    }
}
