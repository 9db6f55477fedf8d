import ApusCoordination
import ApusKV
import ApusPrimitives

extension CoordinationConformance {
    static let fences: [Check] = [
        Check("a token is rejected once a greater one of its lock has written") { subject in
            func write(_ number: Int64, of lock: String = "lock") async throws {
                let put = PutRequest(key: subject.key("a"), value: Bytes("\(number)"))
                let token = FencingToken(lock: subject.key(lock).text, number: number)
                _ = try await subject.store.txn(TxnRequest(success: [.put(put)]), fencedBy: token)
            }
            for number: Int64 in [9, 9, 10] { try await write(number) }
            let error = try await expect(.fenced) { try await write(9) }
            try expect(error.message.hasSuffix("token 10"), error.message)
            try expectEqual(try await subject.value("a"), "10")
            try await write(1, of: "other")
            try await write(.max)
            try await expect(.invalidRequest) { try await write(-1) }
        },
        Check("a fenced transaction keeps its comparisons and its responses") { subject in
            let token = FencingToken(lock: subject.key("lock").text, number: 1)
            let request = TxnRequest(
                compares: [.absent(subject.key("0"))],
                success: (0..<126).map { .put(PutRequest(key: subject.key("\($0)"), value: "")) },
                failure: [.range(RangeRequest(.key(subject.key("0"))))])
            let first = try await subject.store.txn(request, fencedBy: token)
            let second = try await subject.store.txn(request, fencedBy: token)
            try expectEqual([first.succeeded, second.succeeded], [true, false])
            guard case .range(let found)? = second.responses.first else { throw Violation(description: "\(second)") }
            try expectEqual(found.kvs.map(\.modRevision), [first.revision])
        },
    ]
}
