import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;

/** An application on jetcd, with the input and output of tests/go/user. Arguments: a load balancing policy, and endpoints. */
public final class User {
    private static final int TIMEOUT_SECONDS = 8;
    private static final int PAUSE_MILLIS = 100;

    public static void main(String[] args) throws Exception {
        Client client = Client.builder().loadBalancerPolicy(args[0]).endpoints(Arrays.copyOfRange(args, 1, args.length)).build();
        ByteSequence key = ByteSequence.from("java/" + args[0], UTF_8);
        AtomicLong seen = new AtomicLong();
        client.getKVClient().get(key).get();
        client.getWatchClient().watch(key, response -> response.getEvents().forEach(event -> seen.set(event.getKeyValue().getModRevision())));
        System.out.println();
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            System.out.println(String.join("\t", work(client, key, seen)));
        }
        client.close();
    }

    private static List<String> work(Client client, ByteSequence key, AtomicLong seen) throws InterruptedException {
        List<String> errors = new ArrayList<>();
        long revision = 0;
        for (int round = 0; round < 30 && errors.size() < 3; round++) {
            try {
                revision = client.getKVClient().put(key, key).get(TIMEOUT_SECONDS, SECONDS).getHeader().getRevision();
                client.getKVClient().get(key).get(TIMEOUT_SECONDS, SECONDS);
            } catch (ExecutionException | TimeoutException error) {
                errors.add(error.toString().replaceAll("\\s", " "));
            }
            Thread.sleep(PAUSE_MILLIS);
        }
        for (int waited = 0; seen.get() < revision && waited < TIMEOUT_SECONDS * 1000; waited += PAUSE_MILLIS) {
            Thread.sleep(PAUSE_MILLIS);
        }
        if (seen.get() < revision) {
            errors.add("the watch is silent");
        }
        return errors;
    }
}
