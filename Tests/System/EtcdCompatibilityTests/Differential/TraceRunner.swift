import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport

/// Sends a trace to etcd and to Apus step by step, and compares their responses.
struct TraceRunner {
    /// A step at which the two servers differ.
    struct Disagreement: Error, CustomStringConvertible {
        let seed: UInt64
        let index: Int
        let step: String
        let etcd, ours: String

        var description: String {
            """
            seed \(seed), step \(index): \(step)
            --- etcd:
            \(etcd)
            --- ours:
            \(ours)
            --- again: APUS_SEED=\(seed) swift test --filter DifferentialTests
            """
        }
    }

    /// An active watch, and how far its expected events have been counted.
    private struct Watch {
        var key, end: Data
        var start: Int64
        var filters: [EtcdWatchCreateRequest.FilterType]
        /// Whether an event has arrived. Until then etcd may not have replayed the history, and a compaction would end
        /// the watch.
        var isSynced: Bool
        /// The number of the observer's items that have been counted for this watch.
        var counted = 0

        func sees(_ event: EtcdEvent) -> Bool {
            guard event.kv.modRevision >= start, !filters.contains(event.type == .put ? .noput : .nodelete) else {
                return false
            }
            if end.isEmpty { return event.kv.key == key }
            let isFrom = !event.kv.key.lexicographicallyPrecedes(key)
            return isFrom && (end == Data([0]) || event.kv.key.lexicographicallyPrecedes(end))
        }
    }

    private struct Stream {
        /// Whether the stream was opened with a token, which may have become invalid since.
        var hasToken = false
        var watches: [Int64: Watch] = [:]
        /// The total number of events and compaction notices that each watch must receive.
        var expected: [Int64: Int] = [:]
    }

    /// `APUS_TRACE=1` prints every step and its response.
    private static let prints = ProcessInfo.processInfo.environment["APUS_TRACE"] != nil

    let seed: UInt64
    private let etcd, ours: TraceSide
    private(set) var view = TraceView()
    private var streams = [Stream](repeating: Stream(), count: TraceGenerator.streams)
    private var index = 0
    /// The number of failed logins of each user since the last successful one.
    private var failedLogins: [String: Int] = [:]
    /// The number of items that have been compared, by etcd's stream and by watch.
    private var agreed: [ObjectIdentifier: [Int64: Int]] = [:]
    /// The number of requests whose responses were compared.
    private(set) var operations = 0
    /// The number of calls by method and result ("OK" or the name of a code), which shows the coverage of a trace.
    private(set) var outcomes: [String: Int] = [:]

    init(seed: UInt64, etcd: GRPCClient, ours: GRPCClient, watches: Bool) async throws {
        self.seed = seed
        self.etcd = try await TraceSide(etcd, watches: watches)
        self.ours = try await TraceSide(ours, watches: watches)
    }

    func close() async {
        await etcd.close()
        await ours.close()
    }

    mutating func run(_ step: TraceStep) async throws {
        index += 1
        view.watches = streams.map { $0.watches.keys.sorted() }
        switch step {
        case .call(let call, let user):
            if hasChangedSinceReference(call) { return }
            // Settle first, so that the events of a watch do not depend on whether they were sent before the
            // compaction.
            if call.request is EtcdCompactionRequest {
                try await settle(step)
                try await cancelUnsynced(step)
            }
            try await compare(call, user, step)
        case .claim(let call, let user, let name, let lease):
            let prefix = name + Data("/".utf8)
            let range = EtcdRangeRequest.with {
                $0.key = prefix
                $0.rangeEnd = TraceGenerator.prefixEnd(prefix)
            }
            let query = UnaryCall(EtcdService.kv, "Range", range, EtcdRangeResponse.self)
            let holders = view.isAuthEnabled ? await etcd.askAsRoot(query) : await query.ask(etcd.client, token: nil)
            guard let holders = holders.raw as? EtcdRangeResponse else {
                throw disagreement(step, holders.result.description, "")
            }
            guard holders.kvs.allSatisfy({ $0.lease == lease }), await mayBind(lease, user) else { return }
            try await compare(call, user, step)
        case .openStream(let index, let user):
            try await settle(step)
            try await etcd.openStream(index, user: user)
            try await ours.openStream(index, user: user)
            streams[index] = Stream(hasToken: user != nil)
            agreed = [:]
        case .watch(let stream, var request):
            switch request.requestUnion {
            case .progressRequest:
                // Etcd 3.5.1 reports progress immediately even if a watch starts at a future revision. Apus waits until
                // all watches have started, as etcd does since 3.5.8.
                guard !streams[stream].watches.values.contains(where: { $0.start > view.revision }) else { return }
            // While authentication is off, etcd 3.5.1 rejects a stale token. Apus ignores it, as etcd does since
            // 3.5.10.
            case .createRequest where !view.isAuthEnabled && streams[stream].hasToken: return
            case .createRequest(let creation)
            where view.isAuthEnabled && streams[stream].watches[creation.watchID] != nil:
                // Etcd 3.5.1 rejects a watch under the requested ID (0 for any), and from then on withholds the events
                // of an existing watch with that ID.
                request.createRequest.watchID = (10...).first { streams[stream].watches[$0] == nil }!
            default: break
            }
            try await watch(stream, request, step)
        case .settle:
            try await settle(step)
        }
    }

    func disagreement(_ step: TraceStep, _ etcd: String, _ ours: String) -> Disagreement {
        Disagreement(seed: seed, index: index, step: step.description, etcd: etcd, ours: ours)
    }

    // MARK: Calls

    private mutating func compare(_ call: UnaryCall, _ user: String?, _ step: TraceStep) async throws {
        operations += 1
        // As for watches, send no token while authentication is off.
        let user = view.isAuthEnabled ? user : nil
        let (result, raw) = await etcd.ask(call, user: user)
        if let login = call.request as? EtcdAuthenticateRequest, !mayTry(login, result) { return }
        var (other, otherRaw) = await ours.ask(call, user: user)
        if isGuarded(call), case .status(let code, _) = other, Self.rejectionCodes.contains(code) {
            (other, otherRaw) = await ours.askAsRoot(call)
        }
        if Self.prints { print("#\(index) \(step)\n  => \(result)") }
        guard result == other else { throw disagreement(step, result.description, other.description) }
        let method = call.path.split(separator: "/").last.map(String.init) ?? ""
        if case .status(let code, _) = result {
            outcomes["\(method) \(code.name)", default: 0] += 1
        } else {
            outcomes["\(method) OK", default: 0] += 1
        }
        guard let raw, let otherRaw else { return }
        view.revision = max(view.revision, raw.header.revision)
        switch call.request {
        case let request as EtcdCompactionRequest: view.compacted = request.revision
        case is EtcdAuthEnableRequest: view.isAuthEnabled = true
        case is EtcdAuthDisableRequest: view.isAuthEnabled = false
        case let request as EtcdAuthenticateRequest:
            etcd.tokens[request.name] = (raw as? EtcdAuthenticateResponse)?.token
            ours.tokens[request.name] = (otherRaw as? EtcdAuthenticateResponse)?.token
        default: break
        }
    }

    /// Returns whether to send the login to Apus too. Unlike etcd, Apus backs off after five wrong passwords in a row,
    /// so the fifth is skipped. A failed login changes no state.
    private mutating func mayTry(_ login: EtcdAuthenticateRequest, _ result: CallResult) -> Bool {
        guard case .status(let code, _) = result else {
            failedLogins[login.name] = nil
            return true
        }
        guard code == .invalidArgument else { return true }
        failedLogins[login.name, default: 0] += 1
        return failedLogins[login.name, default: 0] < 5
    }

    /// Returns whether later releases respond differently than etcd 3.5.1. `EtcdVersionTests` and `HashTests` have these cases.
    private func hasChangedSinceReference(_ call: UnaryCall) -> Bool {
        switch call.request {
        case let request as EtcdHashKVRequest: return request.revision > 0 && request.revision == view.compacted
        case let request as EtcdAuthRoleGrantPermissionRequest:
            let (key, end) = (request.perm.key, request.perm.rangeEnd)
            return key.isEmpty || !(end.isEmpty || end == Data([0]) || key.lexicographicallyPrecedes(end))
        default: return false
        }
    }

    /// Returns whether the user can claim with this lease on both servers. A claim is a transaction, in which etcd
    /// 3.5.1 does not check that the user may write the other keys of the lease.
    private func mayBind(_ lease: Int64, _ user: String?) async -> Bool {
        guard view.isAuthEnabled, user != nil, user != "root" else { return true }
        let query = EtcdLeaseTimeToLiveRequest.with {
            $0.id = lease
            $0.keys = true
        }
        let found = await etcd.askAsRoot(
            UnaryCall(EtcdService.lease, "LeaseTimeToLive", query, EtcdLeaseTimeToLiveResponse.self))
        return (found.raw as? EtcdLeaseTimeToLiveResponse)?.keys.isEmpty ?? false
    }

    private static let rejectionCodes: Set<GRPCCode> = [.permissionDenied, .unauthenticated, .invalidArgument]

    /// Returns whether the call inspects leases. Etcd 3.5.1 allows that to anybody. Apus and later releases of etcd
    /// require permission to read the keys.
    private func isGuarded(_ call: UnaryCall) -> Bool {
        view.isAuthEnabled && (call.request is EtcdLeaseTimeToLiveRequest || call.request is EtcdLeaseLeasesRequest)
    }

    // MARK: Watches

    private mutating func watch(_ index: Int, _ request: EtcdWatchRequest, _ step: TraceStep) async throws {
        operations += 1
        try await settle(step)
        try await etcd.streams[index].ask(request)
        try await ours.streams[index].ask(request)
        switch request.requestUnion {
        case .createRequest(let creation):
            guard let created = etcd.streams[index].state.created else { break }
            if created.canceled { break }
            var watch = Watch(
                key: creation.key.isEmpty ? Data([0]) : creation.key, end: creation.rangeEnd,
                start: creation.startRevision, filters: creation.filters,
                isSynced: creation.startRevision == 0 || creation.startRevision > created.header.revision)
            if watch.start == 0 { watch.start = created.header.revision + 1 }
            if watch.start < view.compacted {
                streams[index].expected[created.watchID, default: 0] += 1
            } else {
                streams[index].watches[created.watchID] = watch
            }
        case .cancelRequest(let cancel): streams[index].watches[cancel.watchID] = nil
        default: break
        }
        try await settle(step)
    }

    private mutating func cancelUnsynced(_ step: TraceStep) async throws {
        for index in streams.indices {
            for (id, _) in streams[index].watches.filter({ !$0.value.isSynced }).sorted(by: { $0.key < $1.key }) {
                try await watch(index, .with { $0.cancelRequest = .with { $0.watchID = id } }, step)
            }
        }
    }

    /// Waits until every watch has received its expected items from both servers, and compares them.
    private mutating func settle(_ step: TraceStep) async throws {
        let revision = view.revision
        guard let observer = etcd.observer, let otherObserver = ours.observer else { return }
        for side in [observer, otherObserver] {
            try await wait(step, "the observers have revision \(revision)") {
                if side.state.end != nil { return true }
                guard case .event(let event)? = side.state.items[0]?.last else { return revision == 1 }
                return event.kv.modRevision >= revision
            }
        }
        let history = observer.state.items[0] ?? []
        for index in streams.indices {
            for id in streams[index].watches.keys.sorted() {
                guard let watch = streams[index].watches[id] else { continue }
                let new = history[watch.counted...].count { item in
                    if case .event(let event) = item { watch.sees(event) } else { false }
                }
                streams[index].watches[id]?.counted = history.count
                if new > 0 {
                    streams[index].expected[id, default: 0] += new
                    streams[index].watches[id]?.isSynced = true
                }
            }
            let reference = etcd.streams[index]
            for id in streams[index].expected.keys.sorted() {
                let count = reference.responses(to: id) + streams[index].expected[id]!
                for side in [etcd, ours] {
                    let stream = side.streams[index]
                    try await wait(step, "stream \(index): watch \(id) has \(count)") {
                        stream.count(id) >= count || stream.state.end != nil
                    }
                }
            }
        }
        try compareStreams(step)
    }

    private mutating func compareStreams(_ step: TraceStep) throws {
        guard let first = etcd.observer, let second = ours.observer else { return }
        for (one, other) in zip([first] + etcd.streams, [second] + ours.streams) {
            try compare(one.state, other.state, &agreed[ObjectIdentifier(one), default: [:]], step)
        }
    }

    private mutating func wait(_ step: TraceStep, _ what: String, _ condition: () -> Bool) async throws {
        do {
            try await eventually(within: .seconds(20), condition)
        } catch is NeverHeld {
            try compareStreams(step)
            throw disagreement(step, "", "it never came that \(what); \(view), \(streams)")
        }
    }

    private func compare(
        _ one: WatchStream.Received, _ other: WatchStream.Received, _ agreed: inout [Int64: Int], _ step: TraceStep
    ) throws {
        for (name, breaches) in [("etcd", one.breaches), ("ours", other.breaches)] where !breaches.isEmpty {
            throw disagreement(step, "", "\(name): \(breaches)")
        }
        guard one.end == other.end else {
            throw disagreement(
                step, one.end?.description ?? "the stream goes on", other.end?.description ?? "the stream goes on")
        }
        for id in Set(one.items.keys).union(other.items.keys).sorted() {
            let (first, second) = (one.items[id] ?? [], other.items[id] ?? [])
            let known = agreed[id] ?? 0
            guard first[known...] != second[known...] else {
                agreed[id] = first.count
                continue
            }
            let start = known + zip(first[known...], second[known...]).prefix { $0 == $1 }.count
            func rest(_ items: [WatchStream.Item]) -> String {
                "watch \(id), from item \(start) of \(items.count):\n"
                    + items.dropFirst(start).prefix(5).map(\.description).joined(separator: "\n")
            }
            throw disagreement(step, rest(first), rest(second))
        }
    }
}
