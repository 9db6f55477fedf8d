import ApusKV
import ApusPrimitives
import ApusRuntime
import Foundation

/// A stored claim. The revision that created its key is its position in the queue, and its fencing token.
struct LockEntry: Sendable {
    struct Content: Codable, Sendable {
        var kind: LockKind
        var holder: String
        var isReader = false
        var announcement: String?
        var requestedAtMilliseconds = WallClock.system.milliseconds
        /// Its permit of a semaphore, or its position in a complete round of a barrier; nil while it waits.
        var slot: Int?

        func encoded() throws -> Bytes {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            return Bytes(try encoder.encode(self))
        }
    }

    let kv: KeyValue
    private(set) var content: Content

    init(_ kv: KeyValue) throws {
        guard let content = try? JSONDecoder().decode(Content.self, from: Data(kv.value.array)) else {
            throw CoordinationError(.invalidRequest, "the value of \(kv.key) is not a claim of a lock: delete that key")
        }
        self.kv = kv
        self.content = content
    }

    func assigned(_ slot: Int) -> LockEntry {
        var entry = self
        entry.content.slot = slot
        return entry
    }

    /// Each permit of a semaphore counts as a lock of its own, so that its holders do not fence each other off.
    func token(of name: LockName) -> FencingToken {
        FencingToken(lock: content.slot.map { "\(name.text)#\($0)" } ?? name.text, number: kv.createRevision.rawValue)
    }
}
