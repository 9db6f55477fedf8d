import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import NIOCore
import SwiftProtobuf

struct LeaseService: Sendable {
    /// The maximum number of keep-alives in flight for one stream. Further requests wait until one completes.
    private static let keepAlivesAtOnce = 512

    let member: LocalMember
    let manager: LeaseManager
    let quota: WriteQuota
    let monitor: LeaderMonitor
    /// Signalled on shutdown, to end the keep-alive streams, which would otherwise keep the server from stopping.
    let stopping: Signal<Void>

    var service: GRPCService {
        GRPCService(EtcdService.lease) { service in
            service.deferred("LeaseGrant", grant)
            service.deferred("LeaseRevoke", revoke)
            service.deferred("LeaseTimeToLive", timeToLive)
            service.deferred("LeaseLeases", leases)
            service.stream(raw: "LeaseKeepAlive") { requests, replies, call in
                try await monitor.withLeader(call.head) { try await keepAlive(requests, replies) }
            }
        }
    }

    private func grant(_ request: EtcdLeaseGrantRequest, _ head: GRPCRequestHead, _ answer: GRPCAnswer) {
        // As in etcd, an ID of 0 asks the server to choose a positive one.
        let id = request.id == 0 ? Int64.random(in: 1...(.max)) : request.id
        let grant = Command.grant(LeaseID(id), ttlSeconds: request.ttl)
        member.asCaller(head, answer) { caller in
            guard quota.admits(grant, orFail: answer) else { return }
            member.propose(.kv(grant, caller)) { result in
                answer.attempt {
                    guard case (.kv(.grant(let lease)), let revision) = try result.applied() else {
                        throw EtcdError.unexpectedResponse
                    }
                    answer.succeed(
                        EtcdLeaseGrantResponse.with {
                            $0.header = member.header(revision)
                            $0.id = lease.id.rawValue
                            $0.ttl = lease.grantedTTLSeconds
                        })
                }
            }
        }
    }

    private func revoke(_ request: EtcdLeaseRevokeRequest, _ head: GRPCRequestHead, _ answer: GRPCAnswer) {
        member.asCaller(head, answer) { caller in
            member.propose(.kv(.revoke(LeaseID(request.id)), caller)) { result in
                answer.attempt {
                    let (_, revision) = try result.applied()
                    answer.succeed(EtcdLeaseRevokeResponse.with { $0.header = member.header(revision) })
                }
            }
        }
    }

    /// Serves `LeaseTimeToLive`. Only the leader knows the remaining time. The other fields are read linearizably.
    private func timeToLive(
        _ request: EtcdLeaseTimeToLiveRequest, _ head: GRPCRequestHead, _ answer: GRPCAnswer
    ) {
        member.asCaller(head, answer) { caller in
            askLeader(.remaining(LeaseID(request.id))) { remaining in
                member.read(linearizable: true) { machine in
                    answer.attempt {
                        answer.succeed(try timeToLive(request, try remaining.get(), try machine.get(), caller))
                    }
                }
            }
        }
    }

    private func timeToLive(
        _ request: EtcdLeaseTimeToLiveRequest, _ remaining: Int64?, _ machine: ControlMachine, _ caller: Caller?
    ) throws(EtcdError) -> EtcdLeaseTimeToLiveResponse {
        let id = LeaseID(request.id)
        if request.keys { try machine.auth.check(caller, keysOf: id, on: machine.store) }
        var reply = EtcdLeaseTimeToLiveResponse()
        reply.header = member.header(machine.store.revision)
        reply.id = request.id
        reply.ttl = -1
        if let remaining, let lease = machine.store.lease(id) {
            reply.ttl = remaining
            reply.grantedTtl = lease.grantedTTLSeconds
            if request.keys { reply.keys = machine.store.keys(attachedTo: id).map(\.data) }
        }
        return reply
    }

    private func leases(_: EtcdLeaseLeasesRequest, _ head: GRPCRequestHead, _ answer: GRPCAnswer) {
        member.asCaller(head, answer) { caller in
            member.read(linearizable: false) { machine in
                answer.attempt {
                    let machine = try machine.get()
                    let leases = machine.store.leases
                    for lease in leases { try machine.auth.check(caller, keysOf: lease.id, on: machine.store) }
                    var reply = EtcdLeaseLeasesResponse()
                    reply.header = member.header(machine.store.revision)
                    reply.leases = manager.sorted(leases).map { lease in .with { $0.id = lease.id.rawValue } }
                    answer.succeed(reply)
                }
            }
        }
    }

    // MARK: Keep-alives

    private func keepAlive(
        _ requests: GRPCMessages<ByteBuffer>, _ replies: GRPCMessageWriter<ByteBuffer>
    ) async throws {
        let outbox = StreamOutbox<ByteBuffer>(limitBytes: 1 << 20) {}
        // Limits the keep-alives in flight: each request takes a permit, which is released when its response is sent.
        let room = Semaphore(permits: Self.keepAlivesAtOnce)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                while case let responses = try await outbox.take(), !responses.isEmpty {
                    for response in responses {
                        try await replies.send(response)
                        room.release()
                    }
                }
            }
            group.addTask {
                while let bytes = try await requests.next() {
                    let request = try EtcdLeaseKeepAliveRequest.decoded(bytes)
                    try await room.acquire()
                    keepAlive(request.id, into: outbox)
                }
                try await room.acquire(Self.keepAlivesAtOnce)
                outbox.end()
            }
            group.addTask {
                try await stopping.value
                throw EtcdError.stopped
            }
            // Wait for the sending and receiving tasks, then cancel the third, which only watches for shutdown.
            for _ in 0..<2 { try await group.next() }
            group.cancelAll()
        }
    }

    private func keepAlive(_ id: Int64, into outbox: StreamOutbox<ByteBuffer>) {
        // Read the store's revision before renewing the lease. The client takes the response to mean that the lease was
        // alive at that revision, and a later revision could already include a revocation.
        let header = member.wireHeader(member.view.revision)
        askLeader(.keepAlive(LeaseID(id))) { result in
            switch result {
            case .failure(let error): outbox.end(error.status)
            case .success(let seconds):
                let size = WireHeader.maximumSize + 2 * ProtoSize.maximumNumber
                let response = ProtobufBuilder.buffer(capacity: size) { writer in
                    writer.header(header)
                    writer.field(2, id)
                    // The TTL is 0 if there is no such lease.
                    writer.field(3, seconds ?? 0)
                }
                outbox.add(response, bytes: response.readableBytes)
            }
        }
    }

    private func askLeader(
        _ request: LeaderRequest, then: @escaping @Sendable (Result<Int64?, EtcdError>) -> Void
    ) {
        member.node.askLeader(request.encoded()) { [node = member.node] result in
            let bytes: [UInt8]
            switch result {
            case .success(let response): bytes = response
            case .failure(let error):
                let error = EtcdError(node: error)
                // If the request timed out while no leader is known, report `noLeader`, as etcd does for leases.
                return then(.failure(error == .timeout && node.standing.leader == nil ? .noLeader : error))
            }
            switch try? LeaderReply(decoding: bytes) {
            case .seconds(let seconds): then(.success(seconds))
            case .some(.none): then(.success(nil))
            // Report `notLeader` as `leaderChanged`, because etcd's clients retry `leaderChanged` but not `notLeader`.
            case .failed(let error): then(.failure(error == .notLeader ? .leaderChanged : error))
            case nil: then(.failure(.timeout))
            }
        }
    }
}
