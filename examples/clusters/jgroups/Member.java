import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import org.jgroups.JChannel;
import org.jgroups.Message;
import org.jgroups.ReceiverAdapter;

/** Broadcasts the names of the files in a directory, and creates those that it hears of. Usage: Member ADDRESS DATA */
public class Member {
    public static void main(String[] arguments) throws Exception {
        Path data = Path.of(arguments[1]);
        Set<String> heard = new ConcurrentSkipListSet<>();
        JChannel channel = new JChannel("TCP(bind_port=7800;bind_addr=" + arguments[0] + ")"
                + ":TCPPING(initial_hosts=s1[7800],s2[7800],s3[7800];port_range=0)"
                + ":MERGE2(min_interval=2000;max_interval=4000):FD(timeout=1000;max_tries=3):VERIFY_SUSPECT"
                + ":pbcast.NAKACK(use_mcast_xmit=false):UNICAST:pbcast.STABLE:pbcast.GMS");
        channel.setReceiver(new ReceiverAdapter() {
            @Override
            public void receive(Message message) {
                heard.add(new String(message.getBuffer()));
            }
        });
        channel.connect("test");
        while (true) {
            for (String name : heard) {
                Files.writeString(data.resolve(name), "");
            }
            for (String name : data.toFile().list()) {
                channel.send(new Message(null, null, name.getBytes()));
            }
            Thread.sleep(2000);
        }
    }
}
