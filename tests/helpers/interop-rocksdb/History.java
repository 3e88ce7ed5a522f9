import java.io.ByteArrayOutputStream;
import java.io.PrintWriter;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.DBOptions;
import org.rocksdb.FlushOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Snapshot;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;

/**
 * Lets RocksDB write random histories of a Raft log, as openraft's stores (odd seeds) or SOFAJRaft
 * (even seeds) would. Arguments: RocksDB's major version, a directory, the first seed, the count.
 * Each history is the database DIR/SEED/log, and DIR/SEED/expected has the rows that RocksDB reads.
 */
public final class History {
  private final Random random;
  private final int major;
  private final boolean isOpenraft;
  private final String path;
  private final List<ColumnFamilyHandle> families = new ArrayList<>();
  private final List<Snapshot> snapshots = new ArrayList<>();
  private final String style;
  private final boolean tracksLogs;
  private final boolean skipsLog;
  private RocksDB database;
  private long first = 1;
  private long next = 1;
  private long term = 1;

  private History(int major, Path dir, long seed) {
    // Neighbouring seeds would give similar first numbers.
    this.random = new Random(seed * 0x9e3779b97f4a7c15L);
    this.major = major;
    this.isOpenraft = seed % 2 == 1;
    this.path = dir.resolve("log").toString();
    this.style = random.nextInt(5) == 0 ? "kCompactionStyleUniversal" : "kCompactionStyleLevel";
    this.tracksLogs = major >= 7 && random.nextBoolean();
    this.skipsLog = isOpenraft && random.nextInt(4) == 0;
  }

  public static void main(String[] arguments) throws Exception {
    RocksDB.loadLibrary();
    long first = Long.parseLong(arguments[2]);
    for (long seed = first; seed < first + Long.parseLong(arguments[3]); seed++) {
      Path dir = Files.createDirectories(Path.of(arguments[1], Long.toString(seed)));
      new History(Integer.parseInt(arguments[0]), dir, seed).run(dir.resolve("expected"));
    }
  }

  private String oneOf(Object... choices) {
    return choices[random.nextInt(choices.length)].toString();
  }

  /** Options differ from start to start, so that one database has tables of several kinds. */
  private ColumnFamilyOptions familyOptions() {
    String format =
        major < 6 ? oneOf(0, 1, 2, 3, 4) : major < 10 ? oneOf(2, 3, 4, 5, 6) : oneOf(2, 5, 6, 7, 7);
    String checksum =
        format.equals("0") ? "kCRC32c" : oneOf("kCRC32c", "kxxHash", major < 7 ? "kCRC32c" : "kXXH3");
    String index =
        oneOf("kBinarySearch", "kTwoLevelIndexSearch", major < 7 ? "kBinarySearch" : "kBinarySearchWithFirstKey");
    String table =
        String.join(
            ";",
            "format_version=" + format,
            "checksum=" + checksum,
            "index_type=" + index,
            "block_size=" + oneOf(256, 1024, 4096),
            "metadata_block_size=" + oneOf(64, 4096),
            "block_restart_interval=" + oneOf(1, 4, 16),
            "index_block_restart_interval=" + oneOf(1, 4),
            "data_block_index_type=" + oneOf("kDataBlockBinarySearch", "kDataBlockBinaryAndHash"));
    if (major >= 11 && random.nextBoolean()) {
      table += ";uniform_cv_threshold=0.2";
    }
    Properties options = new Properties();
    options.put("block_based_table_factory", "{" + table + "}");
    options.put("compression", oneOf("kNoCompression", "kSnappyCompression", "kLZ4Compression", "kZSTD"));
    options.put("compaction_style", style);
    options.put("write_buffer_size", "65536");
    options.put("arena_block_size", "4096");
    options.put("target_file_size_base", oneOf(2048, 8192, 32768));
    options.put("max_bytes_for_level_base", oneOf(8192, 32768));
    options.put("max_bytes_for_level_multiplier", oneOf(2, 4));
    options.put("level0_file_num_compaction_trigger", oneOf(1, 2, 4));
    options.put("level_compaction_dynamic_level_bytes", "false");
    options.put("num_levels", "4");
    return ColumnFamilyOptions.getColumnFamilyOptionsFromProps(options);
  }

  private void open() throws RocksDBException {
    Properties options = new Properties();
    options.put("create_if_missing", "true");
    options.put("create_missing_column_families", "true");
    options.put("avoid_flush_during_recovery", oneOf(true, false));
    options.put("max_manifest_file_size", oneOf(2048, 1 << 20));
    options.put("allow_fallocate", "false");
    if (tracksLogs) {
      options.put("track_and_verify_wals_in_manifest", "true");
    }
    List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
    for (String name :
        isOpenraft ? List.of("default", "logs", "meta") : List.of("default", "Configuration")) {
      descriptors.add(new ColumnFamilyDescriptor(bytes(name), familyOptions()));
    }
    database = RocksDB.open(DBOptions.getDBOptionsFromProps(options), path, descriptors, families);
  }

  private void close() {
    snapshots.forEach(database::releaseSnapshot);
    snapshots.clear();
    families.forEach(ColumnFamilyHandle::close);
    families.clear();
    database.close();
  }

  private ColumnFamilyHandle logs() {
    return families.get(isOpenraft ? 1 : 0);
  }

  private ColumnFamilyHandle meta() {
    return families.get(isOpenraft ? 2 : 1);
  }

  private void run(Path expected) throws Exception {
    open();
    vote();
    for (int steps = 60 + random.nextInt(140); steps > 0; steps--) {
      step();
    }
    append();
    try (PrintWriter out = new PrintWriter(expected.toFile(), StandardCharsets.UTF_8);
        RocksIterator rows = database.newIterator(logs())) {
      for (rows.seekToFirst(); rows.isValid(); rows.next()) {
        out.println(ByteBuffer.wrap(rows.key()).getLong() + " " + HexFormat.of().formatHex(rows.value()));
      }
      rows.status();
    }
    close();
  }

  private void step() throws Exception {
    int dice = random.nextInt(100);
    if (dice < 12 && next - first > 2) {
      conflict();
    } else if (dice < 15 && next - first > 2) {
      purge();
    } else if (dice < 25) {
      database.flush(new FlushOptions(), families.get(random.nextInt(families.size())));
    } else if (dice < 27) {
      long from = first + random.nextInt((int) (next - first) + 1);
      database.compactRange(logs(), key(from), key(from + random.nextInt(300)));
    } else if (dice < 29) {
      close();
      open();
    } else if (dice < 31) {
      // A reader's snapshot keeps several versions of a key, which may end up in different tables.
      snapshots.add(database.getSnapshot());
    } else if (dice < 33) {
      // Old releases lack this method.
      for (java.lang.reflect.Method method : RocksDB.class.getMethods()) {
        if (method.getName().equals("syncWal")) {
          method.invoke(database);
        }
      }
    } else if (dice < 40 && isOpenraft) {
      WriteOptions options = new WriteOptions().setDisableWAL(skipsLog);
      database.put(families.get(0), options, bytes("state-" + dice), bytes("applied"));
    } else {
      append();
    }
  }

  private void append() throws RocksDBException {
    try (WriteBatch batch = new WriteBatch()) {
      for (int count = 1 + random.nextInt(40); count > 0; count--, next++) {
        byte[] noise = new byte[random.nextInt(40)];
        random.nextBytes(noise);
        String text = HexFormat.of().formatHex(noise) + "x".repeat(random.nextInt(100));
        batch.put(logs(), key(next), entry("\"" + text + "\""));
      }
      database.write(new WriteOptions(), batch);
    }
  }

  private void conflict() throws RocksDBException {
    long from = next - 1 - random.nextInt((int) Math.min(next - first - 1, 200));
    if (random.nextInt(4) == 0) {
      for (long index = from; index < next; index++) {
        database.delete(logs(), key(index));
      }
    } else {
      database.deleteRange(logs(), key(from), key(isOpenraft ? -1 : next));
    }
    next = from;
    term++;
    vote();
  }

  private void purge() throws RocksDBException {
    first += 1 + random.nextInt((int) (next - first) / 3 + 1);
    if (isOpenraft) {
      // No entry has an earlier term than the first one.
      database.put(meta(), bytes("last_purged_log_id"), bytes(logId(1, first - 1)));
    } else {
      database.put(meta(), bytes("meta/firstLogIndex"), key(first));
    }
    database.deleteRange(logs(), key(0), key(first));
  }

  private void vote() throws RocksDBException {
    if (isOpenraft) {
      String vote = "{\"leader_id\":{\"term\":" + term + ",\"node_id\":1},\"committed\":true}";
      database.put(meta(), bytes("vote"), bytes(vote));
    }
  }

  private byte[] entry(String payload) {
    if (isOpenraft) {
      return bytes("{\"log_id\":" + logId(term, next) + ",\"payload\":{\"Normal\":" + payload + "}}");
    }
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.writeBytes(HexFormat.of().parseHex("bbd2010000000802"));
    for (long number : new long[] {0x10, term, 0x18, next, 0x32, payload.length()}) {
      for (; number > 0x7f; number >>= 7) {
        out.write((int) number & 0x7f | 0x80);
      }
      out.write((int) number);
    }
    out.writeBytes(bytes(payload));
    return out.toByteArray();
  }

  private static String logId(long term, long index) {
    return "{\"leader_id\":{\"term\":" + term + ",\"node_id\":1},\"index\":" + index + "}";
  }

  private static byte[] key(long index) {
    return ByteBuffer.allocate(8).putLong(index).array();
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
