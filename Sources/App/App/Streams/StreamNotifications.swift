import ApusPostgres
import ApusPrimitives

/// The notifications by which the processes of a component pass on that its stream log has grown, and its transient messages.
///
/// A payload begins with its sender. In that of transient messages, the number of the part and a piece of their lines follow.
struct StreamNotifications: Sendable {
    /// PostgreSQL's limit is 7,999 bytes.
    private static let maxPieceBytes: Int = 7_900
    private static let backoff: Duration = .seconds(1)

    private let database: ComponentDatabase?
    private let sender: String = AppRuntime.newRunID()

    init(of database: any SQLDatabase) { self.database = database as? ComponentDatabase }

    var isOnServer: Bool { server != nil }

    /// Whether this process gets them. It does not on SQLite, or behind a pooler in transaction mode.
    var areDelivered: Bool { server.map { $0.database.isListening(to: $0.channel) } ?? false }

    /// The statement with which a transaction announces new entries; nil on SQLite.
    var announcement: SQLQuery? { server.map { "SELECT pg_notify(\($0.channel), \(sender))" } }

    private var server: (database: PostgresDatabase, channel: String)? {
        guard let stored = database?.current, let server = stored.database as? PostgresDatabase else { return nil }
        return (server, "\(stored.namespace.prefix(55))_streams")
    }

    /// Sends messages with one transaction, which writes nothing and does not wait for the component's writers.
    func send(_ messages: [StreamLog.Row]) async throws {
        guard let (database, channel) = server else { return }
        let text: String = messages.map { "\($0.channel) \($0.data)\n" }.joined()
        var statements: [SQLQuery] = []
        var start: String.Index = text.startIndex
        while start < text.endIndex {
            var end: String.Index =
                text.utf8.index(start, offsetBy: Self.maxPieceBytes, limitedBy: text.endIndex) ?? text.endIndex
            while end < text.endIndex, UTF8.isContinuation(text.utf8[end]) { end = text.utf8.index(before: end) }
            let piece = String(decoding: text.utf8[start..<end], as: UTF8.self)
            statements.append("SELECT pg_notify(\(channel), \("\(sender) \(statements.count) \(piece)"))")
            start = end
        }
        _ = try await database.pipeline(statements, writes: false)
    }

    /// Handles the notifications of other senders until the task is cancelled.
    func listen(onChange: () -> Void, onTransient: ([StreamLog.Row]) -> Void) async {
        // The parts of one transaction arrive together, and in order.
        var rest: [UInt8] = []
        var nextPart: Int = 0
        while !Task.isCancelled {
            if let (database, channel) = server {
                // This ends when the data moves to another database.
                try? await database.changes(on: channel, pollingEvery: .seconds(1)) { payload in
                    guard let payload else {
                        nextPart = 0
                        // While nothing listens, the feed decides how often to poll.
                        return areDelivered ? onChange() : ()
                    }
                    let fields: [Substring.UTF8View] = payload[...].utf8.split(
                        separator: UInt8(ascii: " "), maxSplits: 2)
                    guard fields.first?.elementsEqual(sender.utf8) == false else { return }
                    guard fields.count == 3 else { return onChange() }
                    let part: Int? = Int(Substring(fields[1]))
                    guard part == 0 || part == nextPart, let part else { return }
                    rest = (part == 0 ? [] : rest) + fields[2]
                    nextPart = part + 1
                    onTransient(Self.takeLines(from: &rest))
                }
            }
            try? await Task.sleep(for: Self.backoff)
        }
    }

    private static func takeLines(from bytes: inout [UInt8]) -> [StreamLog.Row] {
        guard let end = bytes.lastIndex(of: UInt8(ascii: "\n")) else { return [] }
        defer { bytes.removeSubrange(...end) }
        return bytes[..<end].split(separator: UInt8(ascii: "\n")).compactMap { line in
            guard let space = line.firstIndex(of: UInt8(ascii: " ")) else { return nil }
            return (
                String(decoding: line[..<space], as: UTF8.self), String(decoding: line[(space + 1)...], as: UTF8.self)
            )
        }
    }
}
