import CSimulation
import Foundation

/// Sends what happens in a run to the parent process, which reads it as a `RunRecord`.
enum RunLog {
    /// The virtual time at which the run began, in nanoseconds.
    // Safe: a simulation has one thread.
    nonisolated(unsafe) static var origin: Int64 = 0

    static let maxDetailLength: Int = 300

    private static let maxFrames: Int = 64
    private static let maxTextLength: Int = 2_000

    /// Adds a line to the timeline, for the request that the calling code works on.
    static func note(
        _ text: String, as kind: RunRecord.Event.Kind = .step, details: [String] = [], frames: [UInt64] = []
    ) {
        let lines: [String] = details.filter { !$0.isEmpty }.map { oneLine($0, maxLength: maxDetailLength) }
        let fields: [String] = [
            String((apus_sim_now() - origin) / 1_000), kind.rawValue, String(apus_sim_request()), oneLine(text),
            lines.joined(separator: RunRecord.detailSeparator),
        ]
        send(.event, fields + frames.map { String($0) })
    }

    /// Ends the run.
    ///
    /// - Parameter isHere: whether the cause is on the stack.
    static func fail(_ reason: String, isHere: Bool = false) -> Never {
        send(.failure, [oneLine(reason)])
        if isHere { sendStack() }
        _exit(0)
    }

    /// Reports the place of a failure. The asynchronous callers come in a second line, because their search may crash.
    static func sendStack() {
        send(.stack, frames().map { String($0) })
        var callers: [UInt64] = Array(repeating: 0, count: maxFrames)
        let count: CInt = apus_sim_async_backtrace(&callers, CInt(maxFrames))
        send(.stack, callers.prefix(Int(count)).map { String($0) })
    }

    /// Returns the calls on the stack, as offsets into the executable.
    ///
    /// - Parameter task: the address of a suspended task that waits for this code, whose asynchronous calls follow; or 0.
    static func frames(awaitedBy task: UInt = 0) -> [UInt64] {
        Array(unsafeUninitializedCapacity: maxFrames) { buffer, count in
            count = buffer.baseAddress.map { Int(apus_sim_backtrace($0, CInt(maxFrames), task)) } ?? 0
        }
    }

    static func send(_ tag: RunRecord.Tag, _ fields: [String]) {
        send(line: tag.rawValue + "\t" + fields.joined(separator: "\t"))
    }

    static func send(line: String) {
        var text: String = line + "\n"
        // A blocking socket takes all bytes, unless the parent has gone.
        guard text.withUTF8({ write(STDIN_FILENO, $0.baseAddress, $0.count) }) > 0 else { _exit(1) }
    }

    /// Control characters in a user's text would break the protocol, and could act on a terminal.
    static func oneLine(_ text: String, maxLength: Int = maxTextLength) -> String {
        String(decoding: text.utf8.prefix(maxLength).map { $0 < 0x20 || $0 == 0x7F ? 0x20 : $0 }, as: UTF8.self)
    }
}

extension Problem {
    var summary: String { "\(status) \(detail ?? title)" }
}

struct TimelineLogHandler: LogHandler {
    let process: String
    var logLevel: Logger.Level = .error
    var metadata: Logger.Metadata = [:]

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        // Hosts set their own level.
        guard event.level >= .error else { return }
        RunLog.note("\(process) logs: \(event.message)" + (event.metadata?["error"].map { ": \($0)" } ?? ""))
    }
}
