import ApusEtcdAPI
import ApusGRPC
import ApusPrimitives
import Foundation
import SwiftProtobuf
import TestSupport

/// A watch stream to one server, which records the responses by watch.
final class WatchStream: Sendable {
    /// An item that was received for one watch ID.
    enum Item: Equatable, CustomStringConvertible {
        /// A response without events.
        case control(EtcdWatchResponse)
        case event(EtcdEvent)

        var description: String {
            switch self {
            case .control(let response): "control { \(response.textFormatString()) }"
            case .event(let event): "event { \(event.textFormatString()) }"
            }
        }
    }

    struct Received {
        var items: [Int64: [Item]] = [:]
        /// The number of responses to requests, by watch. It excludes the cancellations caused by a compaction.
        var responseCounts: [Int64: Int] = [:]
        var created: EtcdWatchResponse?
        var progress = 0
        /// The number of responses to create requests.
        var creations = 0
        /// The value that `creations` will have when the marker request, and so every request before it, has its
        /// response.
        var mark: Int?
        /// The revision of the last events, by watch. The events of one revision must not be split over two responses.
        var lastRevision: [Int64: Int64] = [:]
        var breaches: [String] = []
        /// The status with which the stream ended.
        var end: CallResult?
        var writer: GRPCMessageWriter<EtcdWatchRequest>?
    }

    /// The watch ID of the marker request, which no real watch has.
    private static let markID: Int64 = 1 << 40

    private let received = Locked(Received())

    private init() {}

    static func open(_ client: GRPCClient, token: String?) -> (stream: WatchStream, task: Task<Void, Never>) {
        let stream = WatchStream()
        var options = GRPCCallOptions()
        if let token { options.metadata.add(token, for: "token") }
        let chosen = options
        return (stream, Task { await stream.follow(client, chosen) })
    }

    private func follow(_ client: GRPCClient, _ options: GRPCCallOptions) async {
        do {
            try await client.bidirectional(
                "\(EtcdService.watch)/Watch", request: EtcdWatchRequest.self, reply: EtcdWatchResponse.self,
                options: options
            ) { call in
                received.withLock { $0.writer = call.requests }
                while let response = try await call.replies.next() { take(response) }
            }
            received.withLock { $0.end = .status(.ok, "") }
        } catch let error as GRPCError {
            received.withLock { $0.end = .status(error.code, error.message) }
        } catch {
            received.withLock { $0.end = .status(.unknown, "\(error)") }
        }
    }

    private func take(_ response: EtcdWatchResponse) {
        received.withLock { received in
            var control = response
            control.events = []
            control.anonymise()
            // A denied watch has the ID -1 since etcd 3.5.6.
            if response.created, response.canceled { control.watchID = -1 }
            let id = control.watchID
            if response.created {
                received.creations += 1
                if received.creations == received.mark { return received.mark = nil }
            }
            if response.created, response.canceled, control.cancelReason.hasPrefix("rpc error") {
                // Etcd gives the specific reason since 3.5.6. Earlier releases always say "permission denied".
                if Self.rejectionReasons.contains(control.cancelReason) {
                    control.cancelReason = Self.rejectionReasons[0]
                }
            }
            if response.events.isEmpty {
                if response.compactRevision != 0, !response.created {
                    // A compaction notice is counted by the runner, which knows when to expect it.
                } else if response.created || response.canceled {
                    received.responseCounts[id, default: 0] += 1
                    if response.created { received.created = response }
                } else {
                    received.progress += 1
                }
                received.items[id, default: []].append(.control(control))
                if response.created { received.lastRevision[id] = nil }
                return
            }
            // The header has etcd's revision at the time of sending, which is undefined with several writers.
            let revisions = response.events.map(\.kv.modRevision)
            if let first = revisions.first, received.lastRevision[id] == first, !response.fragment {
                received.breaches.append("watch \(id): revision \(first) came in two responses")
            }
            if response.header.revision < revisions.last ?? 0 {
                received.breaches.append("watch \(id): header \(response.header.revision) behind \(revisions)")
            }
            received.lastRevision[id] = revisions.last
            received.items[id, default: []] += response.events.map { .event($0) }
        }
    }

    var state: Received { received.withLock { $0 } }
    var isOpen: Bool { received.withLock { $0.writer != nil || $0.end != nil } }

    func responses(to id: Int64) -> Int { received.withLock { $0.responseCounts[id] ?? 0 } }
    func count(_ id: Int64) -> Int { received.withLock { $0.items[id]?.count ?? 0 } }

    private static let rejectionReasons = [
        "PermissionDenied desc = etcdserver: permission denied",
        "InvalidArgument desc = etcdserver: user name is empty",
        "InvalidArgument desc = etcdserver: revision of auth store is old",
        "Unauthenticated desc = etcdserver: invalid auth token",
    ].map { "rpc error: code = \($0)" }

    /// Sends a request, followed by a marker request that is rejected immediately. Waits for the marker's response, and
    /// for the progress notification if one was requested.
    func ask(_ request: EtcdWatchRequest) async throws {
        guard let writer = received.withLock({ $0.end == nil ? $0.writer : nil }) else { return }
        var progress = 0
        var creations = 1
        switch request.requestUnion {
        case .createRequest: creations += 1
        case .progressRequest: progress += 1
        default: break
        }
        let wanted = received.withLock { received in
            received.mark = received.creations + creations
            return received.progress + progress
        }
        do {
            try await writer.send(request)
            try await writer.send(
                .with {
                    $0.createRequest = .with {
                        $0.key = Data([1])
                        $0.rangeEnd = Data([0, 0])
                        $0.watchID = Self.markID
                    }
                })
        } catch {
            // The stream has ended, and the runner compares its status.
        }
        try await eventually(within: .seconds(20)) {
            received.withLock { $0.mark == nil && $0.progress >= wanted || $0.end != nil }
        }
    }
}
