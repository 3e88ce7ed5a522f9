// A key-value store on SOFAJRaft with the directories and the snapshot checksum of Nacos.
// Arguments: the group's directory, the HTTP port, this peer, all peers.

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.RaftGroupService;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.JRaftUtils;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.LocalFileMetaOutter.LocalFileMeta;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.alipay.sofa.jraft.util.CrcUtil;
import com.google.protobuf.ByteString;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

public class Store extends StateMachineAdapter {
    private static final String FILE = "data.zip";
    private final Map<String, String> values = new ConcurrentHashMap<>();

    private void put(String line) {
        String[] parts = line.split("=", 2);
        values.put(parts[0], parts[1]);
    }

    private static String checksum(byte[] bytes) {
        return "{\"fileMeta\":{\"checkSum\":\"" + Long.toHexString(CrcUtil.crc64(bytes)) + "\"}}";
    }

    @Override
    public void onApply(Iterator entries) {
        for (; entries.hasNext(); entries.next()) {
            // Decoding uses a buffer up, and the leader may still have to send this one to a slow follower.
            put(StandardCharsets.UTF_8.decode(entries.getData().duplicate()).toString());
            if (entries.done() != null) {
                entries.done().run(Status.OK());
            }
        }
    }

    @Override
    public void onSnapshotSave(SnapshotWriter writer, Closure done) {
        StringBuilder text = new StringBuilder();
        values.forEach((key, value) -> text.append(key + "=" + value + "\n"));
        byte[] bytes = text.toString().getBytes(StandardCharsets.UTF_8);
        try {
            Files.write(Path.of(writer.getPath(), FILE), bytes);
            ByteString note = ByteString.copyFromUtf8(checksum(bytes));
            writer.addFile(FILE, LocalFileMeta.newBuilder().setUserMeta(note).build());
            done.run(Status.OK());
        } catch (IOException error) {
            done.run(new Status(-1, error.toString()));
        }
    }

    @Override
    public boolean onSnapshotLoad(SnapshotReader reader) {
        try {
            byte[] bytes = Files.readAllBytes(Path.of(reader.getPath(), FILE));
            LocalFileMeta meta = (LocalFileMeta) reader.getFileMeta(FILE);
            if (!meta.getUserMeta().toStringUtf8().equals(checksum(bytes))) {
                return false;
            }
            values.clear();
            new String(bytes, StandardCharsets.UTF_8).lines().forEach(this::put);
            System.out.println("snapshot loaded");
            return true;
        } catch (IOException error) {
            return false;
        }
    }

    private static void order(Node node, String what, String peer, Closure done) {
        if (what.equals("snapshot")) {
            node.snapshot(done);
        } else if (!node.isLeader()) {
            done.run(new Status(-1, "not the leader"));
        } else if (node.listPeers().contains(JRaftUtils.getPeerId(peer)) == what.equals("add") && !what.equals("learner")) {
            // An earlier order has worked, although its answer came too late.
            done.run(Status.OK());
        } else if (what.equals("add")) {
            node.addPeer(JRaftUtils.getPeerId(peer), done);
        } else if (what.equals("learner")) {
            node.addLearners(List.of(JRaftUtils.getPeerId(peer)), done);
        } else {
            node.removePeer(JRaftUtils.getPeerId(peer), done);
        }
    }

    private void answer(Node node, HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        String key = path.substring(path.lastIndexOf('/') + 1);
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        CompletableFuture<Status> done = new CompletableFuture<>();
        switch (exchange.getRequestMethod()) {
            case "PUT":
                node.apply(new Task(ByteBuffer.wrap((key + "=" + body).getBytes(StandardCharsets.UTF_8)), done::complete));
                break;
            case "POST":
                order(node, key, body, done::complete);
                break;
            default:
                done.complete(Status.OK());
        }
        Status status = done.completeOnTimeout(new Status(-1, "no answer"), 4, TimeUnit.SECONDS).join();
        byte[] value = values.getOrDefault(key, "none").getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(status.isOk() ? 200 : 503, value.length);
        exchange.getResponseBody().write(value);
        exchange.close();
    }

    public static void main(String[] arguments) {
        try {
            Store store = new Store();
            Files.createDirectories(Path.of(arguments[0]));
            NodeOptions options = new NodeOptions();
            options.setFsm(store);
            options.setLogUri(arguments[0] + "/log");
            options.setRaftMetaUri(arguments[0] + "/meta-data");
            options.setSnapshotUri(arguments[0] + "/snapshot");
            options.setInitialConf(JRaftUtils.getConfiguration(arguments[3]));
            Node node = new RaftGroupService("naming", JRaftUtils.getPeerId(arguments[2]), options).start();
            HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[1])), 0);
            server.createContext("/", exchange -> store.answer(node, exchange));
            server.setExecutor(Executors.newCachedThreadPool());
            server.start();
        } catch (Throwable error) {
            System.out.println("fatal: " + error);
            Runtime.getRuntime().halt(1);
        }
    }
}
