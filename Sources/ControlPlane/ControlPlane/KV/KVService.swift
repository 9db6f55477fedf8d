import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import NIOCore
import SwiftProtobuf

// Serves etcd's KV API. This is a class, not a struct, so that a callback that captures `self` retains one object
// instead of every field.
final class KVService: Sendable {
    private let member: LocalMember
    private let quota: WriteQuota
    private let memory: GRPCMemoryBudget

    /// - Parameter memory: the server's memory budget. While it is used up, a read fails if its result is 1 MiB or
    ///   more.
    init(member: LocalMember, quota: WriteQuota, memory: GRPCMemoryBudget) {
        self.member = member
        self.quota = quota
        self.memory = memory
    }

    var service: GRPCService {
        GRPCService(EtcdService.kv) { service in
            service.deferred(raw: "Range") { bytes, head, answer in
                answer.attempt { try self.range(bytes, head, answer) }
            }
            service.deferred(raw: "Put") { bytes, head, answer in
                answer.attempt { try self.put(bytes, head, answer) }
            }
            service.deferred(raw: "DeleteRange") { bytes, head, answer in
                answer.attempt { try self.deleteRange(bytes, head, answer) }
            }
            service.deferred(raw: "Txn") { bytes, head, answer in
                answer.attempt { try self.txn(bytes, head, answer) }
            }
            service.deferred("Compact", compact)
        }
    }

    private func range(_ bytes: ByteBuffer, _ head: GRPCRequestHead, _ answer: GRPCAnswer) throws {
        let (request, isSerializable) = try KVRequests.range(bytes)
        if member.view.isLearner, !isSerializable { throw EtcdError.notSupportedForLearner }
        member.asCaller(head, answer) { caller in
            self.member.read(linearizable: !isSerializable) { machine in
                answer.attempt {
                    let machine = try machine.get()
                    try machine.auth.check(caller, range: request)
                    let response = try machine.store.range(request)
                    try self.memory.check(response.bytes)
                    answer.succeed(KVReplies.range(response, self.member.wireHeader(response.revision)))
                }
            }
        }
    }

    private func put(_ bytes: ByteBuffer, _ head: GRPCRequestHead, _ answer: GRPCAnswer) throws {
        let command = Command.put(try KVRequests.put(bytes))
        member.asCaller(head, answer) { caller in
            try self.checkSize(bytes.readableBytes, caller)
            guard self.quota.admits(command, orFail: answer) else { return }
            self.member.propose(.kv(command, caller)) { result in
                answer.attempt {
                    guard case (.kv(.put(let response)), let revision) = try result.applied() else {
                        throw EtcdError.unexpectedResponse
                    }
                    answer.succeed(KVReplies.put(response, self.member.wireHeader(revision)))
                }
            }
        }
    }

    private func deleteRange(_ bytes: ByteBuffer, _ head: GRPCRequestHead, _ answer: GRPCAnswer) throws {
        let request = try EtcdDeleteRangeRequest.decoded(bytes)
        try request.check()
        let command = Command.delete(DeleteRangeRequest(request))
        member.asCaller(head, answer) { caller in
            try self.checkSize(bytes.readableBytes, caller)
            self.member.propose(.kv(command, caller)) { result in
                answer.attempt {
                    guard case (.kv(.delete(let response)), let revision) = try result.applied() else {
                        throw EtcdError.unexpectedResponse
                    }
                    answer.succeed(KVReplies.delete(response, self.member.wireHeader(revision)))
                }
            }
        }
    }

    private func txn(_ bytes: ByteBuffer, _ head: GRPCRequestHead, _ answer: GRPCAnswer) throws {
        let message = try KVRequests.txn(bytes)
        try message.check(maxOperations: member.settings.maxTxnOperations)
        let request = try TxnRequest(message)
        try request.checkOverlaps()
        let isSerializable = message.isSerializable
        member.asCaller(head, answer) { caller in
            if request.isReadOnly { return self.readOnly(request, isSerializable, caller, answer) }
            try self.checkSize(bytes.readableBytes, caller)
            guard self.quota.admits(.txn(request), orFail: answer) else { return }
            self.member.propose(.kv(.txn(request), caller)) { result in
                answer.attempt {
                    guard case (.kv(.txn(let response)), let revision) = try result.applied() else {
                        throw EtcdError.unexpectedResponse
                    }
                    var reply = EtcdTxnResponse(response)
                    reply.header = self.member.header(revision)
                    answer.succeed(reply)
                }
            }
        }
    }

    /// As in etcd, a read-only transaction is served as a read, without replication.
    private func readOnly(
        _ request: TxnRequest, _ isSerializable: Bool, _ caller: Caller?, _ answer: GRPCAnswer
    ) {
        member.read(linearizable: !isSerializable) { machine in
            answer.attempt {
                let machine = try machine.get()
                try machine.auth.check(caller, .txn(request), on: machine.store)
                // The copy is needed only because `txn` is a mutating method. A read-only transaction changes nothing.
                var store = machine.store
                let response = try store.txn(request, maximumOperations: .max)
                try self.memory.check(response.bytes)
                var reply = EtcdTxnResponse(response)
                reply.header = self.member.header(store.revision)
                answer.succeed(reply)
            }
        }
    }

    private func compact(_ request: EtcdCompactionRequest, _ head: GRPCRequestHead, _ answer: GRPCAnswer) {
        member.asCaller(head, answer) { caller in
            Compactor(member: self.member).compact(at: Revision(request.revision), caller) { result in
                answer.attempt {
                    let (_, revision) = try result.applied()
                    answer.succeed(EtcdCompactionResponse.with { $0.header = self.member.header(revision) })
                }
            }
        }
    }

    /// Rejects a request above `maxRequestBytes`. etcd applies that limit to the log entry, which also has a header
    /// with a request ID and the caller. To match etcd, this method computes the size that etcd's entry would have.
    private func checkSize(_ bytes: Int, _ caller: Caller?) throws(EtcdError) {
        let maximum = member.settings.maxRequestBytes
        guard bytes + 64 > maximum else { return }
        let idBytes = member.id & 0x8000 != 0 ? 10 : member.id & 0x7F00 != 0 ? 9 : 8
        var header = 1 + idBytes
        if let caller { header += ProtoSize.content(caller.user.utf8.count) + ProtoSize.field(caller.authRevision) }
        let size = 2 + ProtoSize.varint(UInt64(header)) + header + ProtoSize.content(bytes)
        guard size <= maximum else { throw .requestTooLarge }
    }
}

extension RangeResponse {
    fileprivate var bytes: Int { kvs.reduce(0) { $0 + $1.key.count + $1.value.count } }
}

extension TxnResponse {
    fileprivate var bytes: Int {
        responses.reduce(0) { sum, response in
            switch response {
            case .range(let range): sum + range.bytes
            case .txn(let nested): sum + nested.bytes
            case .put, .delete: sum
            }
        }
    }
}

extension EtcdTxnRequest {
    /// Whether every operation is a range with `serializable` set. As in etcd, only then is a stale read allowed.
    fileprivate var isSerializable: Bool {
        func agrees(_ operations: [EtcdRequestOp]) -> Bool {
            operations.allSatisfy { operation in
                if case .requestRange(let range) = operation.request { range.serializable } else { false }
            }
        }
        return agrees(success) && agrees(failure)
    }
}
