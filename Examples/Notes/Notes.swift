import ApusCassandra
import ApusConsistency
import ApusPrimitives
import Foundation

/// `swift run notes NAME [TEXT]`: shows a note in the keyspace of `CASSANDRA_URL`, after writing it if there is a text.
@main
struct Notes {
    static func main() async {
        let words = CommandLine.arguments.dropFirst()
        guard let name = words.first, words.count <= 2 else { fail("usage: notes NAME [TEXT]", status: 2) }
        do { try await show(name, writing: words.dropFirst().first) } catch { fail("notes: \(error)", status: 1) }
    }

    static func show(_ name: String, writing text: String?) async throws {
        // begin
        let cassandra = try CassandraClient()
        defer { cassandra.close() }
        let store = try CassandraStore(cassandra, table: "notes")
        try await store.createTable()

        var session = SessionToken()
        if let text {
            // Writes to a quorum, or to one replica if no quorum is available. The receipt says which.
            let receipt = try await store.write(name, Bytes(text), .readYourWrites(session), otherwise: .degrade)
            print("written: \(receipt.level.rawValue)")
            session = receipt.token
        }
        let answer = try await store.read(name, .readYourWrites(session), otherwise: .degrade)
        print("\(answer.value?.text ?? "no such note") (\(answer.receipt.level.rawValue))")
        // end
    }

    static func fail(_ message: String, status: Int32) -> Never {
        try? FileHandle.standardError.write(contentsOf: Data("\(message)\n".utf8))
        exit(status)
    }
}
