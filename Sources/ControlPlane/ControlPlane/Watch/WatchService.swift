import ApusEtcdAPI
import ApusGRPC
import ApusKV
import NIOCore
import SwiftProtobuf

/// etcd's Watch service.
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
            // Refused by a stream that has ended: nobody waits for them.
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
                // A caller that has nothing more to ask goes on watching.
                while let bytes = try await requests.next() {
                    try await handle(try EtcdWatchRequest.decoded(bytes), on: stream, head)
                    await outbox.waitForRoom()
                }
            }
            while try await group.next() != nil {}
        }
    }

    /// Returns when the hub has dealt with the request, so that a caller is not read faster than it is served.
    private func handle(_ request: EtcdWatchRequest, on stream: WatchStream, _ head: GRPCRequestHead) async throws {
        guard let request = request.requestUnion else { return }
        // A token that this member does not know yet is waited for; what is wrong with it is the watch's to say.
        if case .createRequest = request { _ = try? await member.knownCaller(head) }
        try await member.read(linearizable: false) { machine throws(EtcdError) in
            switch request {
            case .createRequest(let request):
                hub.create(request, on: stream, machine.store, refusal: refusal(request, machine, head))
            case .cancelRequest(let request): hub.cancel(request.watchID, on: stream, machine.store)
            case .progressRequest: hub.requestProgress(stream, machine.store)
            }
        }
    }

    private func refusal(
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
