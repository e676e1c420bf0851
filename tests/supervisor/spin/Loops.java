import java.util.concurrent.ConcurrentLinkedQueue;

/** Waits in three kinds of loops, each of which another thread ends after a second. */
public class Loops {
    static volatile boolean flag;
    static boolean locked;
    static final ConcurrentLinkedQueue<Integer> queue = new ConcurrentLinkedQueue<>();

    static synchronized boolean isLocked() { return locked; }

    static void finish() throws InterruptedException {
        Thread.sleep(1000);
        flag = true;
        Thread.sleep(1000);
        System.gc();
        queue.add(1);
        Thread.sleep(1000);
        synchronized (Loops.class) { locked = true; }
    }

    public static void main(String[] arguments) {
        long start = System.nanoTime();
        new Thread(() -> { try { finish(); } catch (InterruptedException e) { throw new AssertionError(e); } }).start();
        while (!flag) {}
        while (queue.isEmpty()) {}
        while (!isLocked()) {}
        System.out.println("java: " + (System.nanoTime() - start) / 1_000_000_000);
    }
}
