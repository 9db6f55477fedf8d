import ApusChannels
import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation
import SwiftProtobuf

struct WatchCommand: CtlLeaf {
    static let configuration = CommandConfiguration(
        commandName: "watch", abstract: "Print the changes of a key or a range of keys.",
        usage: "apus ctl watch <key> [<range-end>] [options] [-- <program> <arguments>]",
        discussion: """
            apus ctl watch --prefix app/            changes from now on
            apus ctl watch name --rev=7             changes from revision 7 on
            apus ctl watch name -- sh -c 'echo $ETCD_WATCH_VALUE'

            The program runs for each event, with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and \
            ETCD_WATCH_VALUE. If the member fails, the watch continues at another one.
            """)

    @Argument(help: "The key, and the end of a range (exclusive).") var words: [String] = []
    @Option(name: .customLong("exec"), parsing: .unconditionalSingleValue, help: .hidden) var program: [String] = []
    @Option(help: "First revision to show; 0 for changes from now on.") var rev: Int64 = 0
    @Flag(help: "All keys with this prefix.") var prefix = false
    @Flag(help: "Print the previous values.") var prevKv = false
    @Flag(help: "Print progress notifications from the server.") var progressNotify = false
    @Flag(
        name: [.long, .customShort("i")], inversion: .prefixedNo,
        help: "Read watches from standard input, one per line: watch <key> [<range-end>].")
    var interactive = false
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlSession) async throws {
        if interactive { return try await converse(session) }
        let environment = ProcessInfo.processInfo.environment
        let given = [environment["ETCDCTL_WATCH_KEY"], environment["ETCDCTL_WATCH_RANGE_END"]].compactMap { $0 }
        try await follow(try request(words.isEmpty ? given : words), session)
    }

    private func request(_ words: [String]) throws -> EtcdWatchCreateRequest {
        guard let key = words.first, words.count <= 2 else { throw CtlFailure.arguments("bad number of arguments") }
        var request = EtcdWatchCreateRequest()
        (request.key, request.rangeEnd) = try KeySpan.resolve(key, words.dropFirst().first, prefix, false)
        request.startRevision = rev
        request.prevKv = prevKv
        request.progressNotify = progressNotify
        return request
    }

    private enum Line {
        case watch(WatchCommand, EtcdWatchCreateRequest)
        case progress
    }

    /// The interactive mode: each line starts a watch, or requests a progress notification from all watches.
    private func converse(_ session: CtlSession) async throws {
        let lines = Channel<String>(capacity: 16)
        Thread.detachNewThread {
            CtlInput.eachLine { line in
                while case .full = lines.trySend(line) { Thread.sleep(forTimeInterval: 0.01) }
            }
            lines.close()
        }
        try await withThrowingDiscardingTaskGroup { watches in
            var askers: [ProgressAsker] = []
            while let text = try await lines.receive() {
                switch line(text) {
                case .progress?: for asker in askers { await asker.ask() }
                case .watch(let command, let request)?:
                    let asker = ProgressAsker()
                    askers.append(asker)
                    watches.addTask { try await command.follow(request, session, asker) }
                case nil: break
                }
            }
            throw CtlFailure(.invalidInput, "error reading watch request line: EOF")
        }
    }

    /// Returns nil, after printing an error, if the line is neither `watch` nor `progress`.
    private func line(_ text: String) -> Line? {
        let words = (try? TxnText.words(text)) ?? []
        switch words.first {
        case nil: StandardStream.error.print("Invalid command: \(text) (watch and progress supported)")
        case "progress": return .progress
        case "watch":
            if let command = try? WatchCommand.parse(CtlArguments.normalized(words)),
                let request = try? command.request(Array(command.words.dropFirst()))
            {
                return .watch(command, request)
            }
            StandardStream.error.print("Invalid command \(text) (command type or key is not provided)")
        default: StandardStream.error.print("Invalid command \(text) (only support watch)")
        }
        return nil
    }

    private func follow(
        _ first: EtcdWatchCreateRequest, _ session: CtlSession, _ asker: ProgressAsker? = nil
    ) async throws {
        var request = first
        var hasBegun = false
        while true {
            do {
                try await session.client.watch { call in
                    try await call.requests.send(.with { $0.createRequest = request })
                    if let asker, asker.begin(call.requests) { await asker.ask() }
                    defer { asker?.end() }
                    while let response = try await call.replies.next() {
                        if response.created { hasBegun = true }
                        if request.startRevision == 0 { request.startRevision = response.header.revision + 1 }
                        try await show(response, session)
                        if let last = response.events.last { request.startRevision = last.kv.modRevision + 1 }
                    }
                }
            } catch let error as GRPCError where hasBegun && error.code == .unavailable {
                // The watch resumes at another member.
                try await TimeSource.continuous.sleep(for: .milliseconds(100))
            }
        }
    }

    private func show(_ response: EtcdWatchResponse, _ session: CtlSession) async throws {
        // For a watch that was rejected at its creation, etcdctl shows only that it was cancelled.
        var shown = response.created && response.canceled ? .with { $0.canceled = true } : response
        if response.canceled {
            let reason =
                response.compactRevision > 0
                ? "etcdserver: mvcc: required revision has been compacted" : response.cancelReason
            StandardStream.error.print("watch was canceled (\(reason))")
        } else if response.created {
            return
        } else if response.events.isEmpty {
            print("progress notify: \(response.header.revision)")
        }
        (shown.watchID, shown.cancelReason, shown.fragment) = (0, "", false)
        try display(shown, session)
        if response.canceled { throw CtlFailure(.interrupted, "watch is canceled by the server") }
        try await runProgram(response)
    }

    private func display(_ response: EtcdWatchResponse, _ session: CtlSession) throws {
        try session.output.show(response) {
            try Self.json(response)
        } simple: { text in
            for event in response.events {
                text.line(event.name)
                if event.hasPrevKv { text.pair(event.prevKv) }
                text.pair(event.kv)
            }
        } fields: { text in
            text.header(response.header)
            for event in response.events {
                text.field("Type", event.name)
                if event.hasPrevKv { text.fields(event.prevKv, prefix: "Prev") }
                text.fields(event.kv)
            }
        }
    }

    private func runProgram(_ response: EtcdWatchResponse) async throws {
        guard !program.isEmpty else { return }
        for event in response.events {
            let status = try await ChildProgram(
                program,
                environment: [
                    "ETCD_WATCH_REVISION": "\(response.header.revision)",
                    "ETCD_WATCH_EVENT_TYPE": "\"\(event.name)\"",
                    "ETCD_WATCH_KEY": GoText.quoted(event.kv.key), "ETCD_WATCH_VALUE": GoText.quoted(event.kv.value),
                ]
            ).run()
            guard status == 0 else { throw CtlFailure(.error, "command \(program) error (exit status \(status))") }
        }
    }

    private static func json(_ response: EtcdWatchResponse) throws -> String {
        let events = try response.events.map { try $0.etcdJSON }.joined(separator: ",")
        return "{\"Header\":\(try response.header.etcdJSON),\"Events\":[\(events)],\"CompactRevision\":"
            + "\(response.compactRevision),\"Canceled\":\(response.canceled),\"Created\":\(response.created)}"
    }
}

/// Sends the progress requests of an interactive watch, as soon as it has a stream.
private final class ProgressAsker: Sendable {
    private struct State {
        var writer: GRPCMessageWriter<EtcdWatchRequest>?
        /// Whether progress was requested while there was no stream.
        var isOwed = false
    }

    private let state = Locked(State())

    func ask() async {
        let writer = state.withLock { state in
            state.isOwed = state.writer == nil
            return state.writer
        }
        // A stream that has just ended is reopened automatically.
        try? await writer?.send(.with { $0.progressRequest = EtcdWatchProgressRequest() })
    }

    /// Returns whether a progress request is pending.
    func begin(_ writer: GRPCMessageWriter<EtcdWatchRequest>) -> Bool {
        state.withLock { state in
            state.writer = writer
            return state.isOwed
        }
    }

    func end() { state.withLock { $0.writer = nil } }
}

extension EtcdEvent {
    fileprivate var name: String { type == .delete ? "DELETE" : "PUT" }
}
