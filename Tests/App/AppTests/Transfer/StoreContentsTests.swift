import ApusCoordination
import ApusKV
import ApusPrimitives
import Testing

struct StoreContentsTests {
    @Test func `the later change of each setting wins, and counters do not go back`() async throws {
        let (source, target) = (EmbeddedStore(), EmbeddedStore())
        let prefix: Bytes = "apus/config/mailer/"
        for (store, value, stamps) in [
            (source, "8", #"{"old":1,"new":3,"reset":3,"gone":1}"#),
            (target, "5", #"{"old":2,"new":2,"reset":2,"gone":2}"#),
        ] {
            try await store.put(prefix + ".written", Bytes(stamps))
            for name in ["old", "new", "plain", store === source ? "gone" : "reset"] {
                try await store.put(prefix + Bytes(name), Bytes(value))
            }
            try await store.put("apus/fences/lock", Bytes(value))
        }
        try await source.put("apus/partitions/fair", "identity")
        for _ in 1...2 { try await StoreContents(of: source) { _ in false }.merge(into: target, leaseSeconds: 1) }
        let found = try await target.range(RangeRequest(.all)).kvs.map {
            "\($0.key.text.split(separator: "/").last!)=\($0.value)"
        }
        #expect(found == [#".written={"gone":2,"new":3,"old":2,"reset":3}"#, "new=8", "old=5", "plain=5", "lock=8"])
    }
}
