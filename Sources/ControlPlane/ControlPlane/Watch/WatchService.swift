import ApusEtcdAPI
import ApusGRPC
import ApusKV
import NIOCore

struct WatchService: Sendable {
    let member: LocalMember
    let hub: WatchHub
    let monitor: LeaderMonitor

    var service: GRPCService {
        GRPCService(EtcdService.watch) { service in
            service.stream(raw: "Watch") { requests, replies, call in
                try await monitor.withLeader(call.head) { try await watch(requests, replies, call.head) }
            }
        }
    }

    private func watch(
        _ requests: GRPCMessages<ByteBuffer>, _ replies: GRPCMessageWriter<ByteBuffer>, _ head: GRPCRequestHead
    ) async throws {
        let (stream, outbox) = hub.makeWireStream { responses in
            // Try to send the responses directly. Returning false makes the hub queue them instead. If the stream has
            // ended, `offer` throws; return true then, so that the responses are dropped.
            (try? replies.offer(contentsOf: responses)) ?? true
        }
        defer { hub.eventLoop.execute { hub.close(stream) } }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                while case let responses = try await outbox.take(), !responses.isEmpty {
                    try await replies.send(contentsOf: responses)
                }
            }
            group.addTask {
                // This task ends when the client half-closes the stream. The other task goes on sending events.
                while let bytes = try await requests.next() {
                    try await handle(try EtcdWatchRequest.decoded(bytes), on: stream, head)
                    await outbox.waitForRoom()
                }
            }
            while try await group.next() != nil {}
        }
    }

    /// Passes a request to the `WatchHub` and waits until it is processed. The wait applies backpressure to the client.
    private func handle(_ request: EtcdWatchRequest, on stream: WatchStream, _ head: GRPCRequestHead) async throws {
        guard let request = request.requestUnion else { return }
        // A client may have just logged in at another member, so this member may not know its auth token yet.
        // `knownCaller` waits until it does. Errors can be ignored, because `accessError` checks the token again below.
        if case .createRequest = request { _ = try? await member.knownCaller(head) }
        try await member.read(linearizable: false) { machine throws(EtcdError) in
            switch request {
            case .createRequest(let request):
                hub.create(request, on: stream, machine.store, rejection: accessError(request, machine, head))
            case .cancelRequest(let request): hub.cancel(request.watchID, on: stream, machine.store)
            case .progressRequest: hub.requestProgress(stream, machine.store)
            }
        }
    }

    private func accessError(
        _ request: EtcdWatchCreateRequest, _ machine: ControlMachine, _ head: GRPCRequestHead
    ) -> EtcdError? {
        do throws(EtcdError) {
            try machine.auth.check(try member.caller(head), range: WatchRequest(request).range)
            return nil
        } catch {
            return error
        }
    }
}
