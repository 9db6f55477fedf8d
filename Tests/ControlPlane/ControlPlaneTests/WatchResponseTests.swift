import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import TestTiers
import Testing

@testable import ApusControlPlane

/// How events are grouped into responses. Clients treat a response as one unit, and join its fragments.
@Suite("Watch responses beside a real etcd", .tags(.system), .timeLimit(.minutes(3))) struct WatchResponseTests {
    /// The numbers of events and revisions in one response, and whether another fragment follows.
    struct Shape: Equatable, Sendable {
        var events: Int
        var revisions: Int
        var isFragment: Bool
    }

    private static let mebibyte = String(repeating: "v", count: 1 << 20)

    /// On a busy disk the put may time out, but it is still written.
    private static func putMebibyte(_ key: String, _ server: ServerUnderTest) async throws {
        do {
            _ = try await server.put(key, mebibyte)
        } catch let error as GRPCError where error.code == .unavailable {
            try await eventually { (try? await server.range(key))?.count == 1 }
        }
    }

    private static func shapes(
        _ server: ServerUnderTest, events count: Int, _ adjust: (inout EtcdWatchCreateRequest) -> Void
    ) async throws -> [Shape] {
        try await server.watch { watch in
            try await watch.create("k", end: "l", adjust)
            #expect(try await watch.next().created)
            return try await shapes(watch, events: count)
        }
    }

    private static func shapes(_ watch: TestWatch, events count: Int) async throws -> [Shape] {
        var shapes: [Shape] = []
        while shapes.reduce(0, { $0 + $1.events }) < count {
            let response = try await watch.next()
            #expect(!response.events.isEmpty && !response.canceled)
            guard !response.events.isEmpty else { break }
            shapes.append(
                Shape(
                    events: response.events.count, revisions: Set(response.events.map(\.kv.modRevision)).count,
                    isFragment: response.fragment))
        }
        return shapes
    }

    @Test("Ten values of 1 MiB from the past are one response, or fragments below the limit")
    func large() async throws {
        try await ServerUnderTest.both { etcd, apus in
            for server in [etcd, apus] {
                for number in 0..<10 { try await Self.putMebibyte("k\(number)", server) }
            }
            #expect(
                try await Self.shapes(apus, events: 10) { $0.startRevision = 2 }
                    == [Shape(events: 10, revisions: 10, isFragment: false)])
            let ask: (inout EtcdWatchCreateRequest) -> Void = {
                $0.startRevision = 2
                $0.fragment = true
            }
            let theirs = try await Self.shapes(etcd, events: 10, ask)
            #expect(try await Self.shapes(apus, events: 10, ask) == theirs)
            #expect(theirs.count == 10 && theirs.dropLast().allSatisfy(\.isFragment))
        }
    }

    @Test("A long history arrives in batches of 1,000 whole revisions")
    func long() async throws {
        try await ServerUnderTest.both { etcd, apus in
            let both = [etcd, apus]
            let pair = EtcdTxnRequest.with {
                $0.success = ["k1", "k2"].map { key in .with { $0.requestPut.key = Data(key.utf8) } }
            }
            for server in both {
                try await withThrowingTaskGroup(of: Void.self) { group in
                    // Few at a time, or the deadline of the last call would have to cover all the others.
                    for _ in 0..<40 {
                        group.addTask {
                            for _ in 0..<30 {
                                let _: EtcdTxnResponse = try await server.call("\(EtcdService.kv)/Txn", pair)
                            }
                        }
                    }
                    try await group.waitForAll()
                }
            }
            let theirs = try await Self.shapes(etcd, events: 2_400) { $0.startRevision = 2 }
            #expect(try await Self.shapes(apus, events: 2_400) { $0.startRevision = 2 } == theirs)
            #expect(theirs.first == Shape(events: 2_000, revisions: 1_000, isFragment: false))
        }
    }

    @Test("The live events of one transaction arrive in one response, or in fragments")
    func live() async throws {
        try await ServerUnderTest.both { etcd, apus in
            let value = Data(repeating: 7, count: 11 << 10)
            let request = EtcdTxnRequest.with {
                $0.success = (0..<128).map { number in
                    .with {
                        $0.requestPut.key = Data("k\(number)".utf8)
                        $0.requestPut.value = value
                    }
                }
            }
            for fragment in [false, true] {
                var shapes: [[Shape]] = []
                for server in [etcd, apus] {
                    let _: EtcdTxnResponse = try await server.call("\(EtcdService.kv)/Txn", request)
                    shapes.append(
                        try await server.watch { watch in
                            try await watch.create("k", end: "l") {
                                $0.prevKv = true
                                $0.fragment = fragment
                            }
                            #expect(try await watch.next().created)
                            let _: EtcdTxnResponse = try await server.call("\(EtcdService.kv)/Txn", request)
                            return try await Self.shapes(watch, events: 128)
                        })
                }
                #expect(shapes[1] == shapes[0])
                #expect(shapes[0].count == (fragment ? 2 : 1))
            }
        }
    }
}
