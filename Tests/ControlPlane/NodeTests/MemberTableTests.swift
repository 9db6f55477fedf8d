import ApusPrimitives
import ApusRaft
import NIOCore
import Testing

@testable import ApusNode

@Suite struct MemberTableTests {
    @Test func `a member table survives the round trip, and other data decodes as nil`() throws {
        var book = MemberTable([Member(NodeID(1), at: "a:1"), Member(NodeID(2))])
        #expect(MemberTable(decoding: book.encoded()) == book)
        book.remove([NodeID(9), NodeID(3)])
        #expect(MemberTable(decoding: book.encoded()) == book)
        #expect(MemberTable(decoding: book.encoded())?.removed == [NodeID(9), NodeID(3)])
        let bytes = book.encoded().array
        for count in 0..<bytes.count - 2 { #expect(MemberTable(decoding: Bytes(bytes[..<count])) != book) }
        #expect(MemberTable(decoding: Bytes("something else")) == nil)
    }

    @Test func `only the most recently removed members are remembered`() {
        var book = MemberTable()
        let all = (1...UInt64(MemberTable.maximumRemoved) + 5).map { NodeID($0) }
        for id in all { book.remove([id]) }
        #expect(book.removed == Array(all.dropFirst(5)))
    }

    @Test func `membership changes and calls survive the round trip`() throws {
        let member = Member(NodeID(7), at: "host:1")
        let changes: [MemberChange] = [
            .addVoter(member), .addLearner(member), .promote(NodeID(8)), .update(member), .remove(NodeID(9)),
        ]
        let bytes = MemberChange.encode(changes)
        #expect(try MemberChange.decode(bytes) == changes)
        for count in 0..<bytes.count {
            #expect(throws: NodeError.self) { try MemberChange.decode(Array(bytes[..<count])) }
        }
        for seed in 0..<500 as Range<UInt64> {
            var random = SeededRandom(seed: seed)
            let noise = (0..<Int.random(in: 0...60, using: &random)).map { _ in
                UInt8.random(in: 0...255, using: &random)
            }
            // Decoding may fail or succeed, but must not trap.
            _ = try? PeerCall(decoding: noise)
            _ = try? MemberChange.decode(noise)
        }
        let error = NodeError(
            .learnerBehind, "not yet", retry: .after(.seconds(2)), mayHaveHappened: true, leader: member)
        for body in [PeerCall.Body.request(.change, bytes), .response(.success([1, 2])), .response(.failure(error))] {
            let call = PeerCall(from: NodeID(1), to: NodeID(2), number: .max, body: body)
            let read = try PeerCall(decoding: call.encoded())
            #expect(String(describing: read) == String(describing: call))
        }
    }

    @Test func `log lines that remote clients cause are rate-limited`() {
        var limit = LogLimit()
        let start = NIODeadline.uptimeNanoseconds(5_000_000_000)
        let admitted = (0..<100).count { _ in limit.admit(at: start) != nil }
        #expect(admitted == LogLimit.linesPerSecond)
        #expect(limit.admit(at: start + .milliseconds(999)) == nil)
        // The next admitted line reports how many were suppressed.
        #expect(limit.admit(at: start + .seconds(1)) == 100 - LogLimit.linesPerSecond + 1)
        #expect(limit.admit(at: start + .seconds(1)) == 0)
    }
}
