import java.util.Scanner;
import java.util.UUID;

// Answers by rewriting the text of the request, because Java has no JSON of its own.
public class Echo {
    public static void main(String[] arguments) {
        UUID.randomUUID();
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String swapped = lines.nextLine().replace("\"src\"", "\"to\"").replace("\"dest\"", "\"src\"").replace("\"to\"", "\"dest\"");
            System.out.println(swapped.replaceFirst("\"type\":\"(\\w+)\"", "\"type\":\"$1_ok\"").replace("\"msg_id\"", "\"in_reply_to\""));
        }
    }
}
