import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestTiers
import Testing

@testable import ApusControlPlane

/// Requests with choices that no version knows, as a newer client or a broken one sends them.
@Suite("Unknown enum values beside a real etcd", .tags(.system), .timeLimit(.minutes(2))) struct UnknownChoiceTests {
    @Test("Comparisons, orders, alarms, downgrades and filters")
    func choices() async throws {
        try await ServerUnderTest.both { etcd, apus in
            for server in [etcd, apus] {
                for (key, value) in [("a", "1"), ("b", "0"), ("a", "2")] { _ = try await server.put(key, value) }
            }
            for request in Self.comparisons {
                let theirs: EtcdTxnResponse = try await etcd.call("\(EtcdService.kv)/Txn", request)
                let ours: EtcdTxnResponse = try await apus.call("\(EtcdService.kv)/Txn", request)
                #expect(ours.succeeded == theirs.succeeded, "\(request.compare)")
            }
            for (order, target) in Self.orders {
                let request = EtcdRangeRequest.with {
                    $0.key = Data("a".utf8)
                    $0.rangeEnd = Data("c".utf8)
                    $0.sortOrder = order
                    $0.sortTarget = target
                }
                let theirs: EtcdRangeResponse = try await etcd.call("\(EtcdService.kv)/Range", request)
                let ours: EtcdRangeResponse = try await apus.call("\(EtcdService.kv)/Range", request)
                #expect(ours.kvs == theirs.kvs, "\(order) \(target)")
            }
            let alarm = EtcdAlarmRequest.with { $0.alarm = .UNRECOGNIZED(9) }
            let back = EtcdDowngradeRequest.with { $0.action = .UNRECOGNIZED(9) }
            for server in [etcd, apus] {
                let alarms: EtcdAlarmResponse = try await server.call("\(EtcdService.maintenance)/Alarm", alarm)
                #expect(alarms.alarms.isEmpty)
                let rejection = try await server.failure {
                    let _: EtcdDowngradeResponse = try await server.call("\(EtcdService.maintenance)/Downgrade", back)
                }
                #expect(rejection == EtcdError(.unknown, "etcdserver: unknown method"), "\(server)")
                try await server.watch { watch in
                    try await watch.create("a") {
                        $0.startRevision = 2
                        $0.filters = [.UNRECOGNIZED(9)]
                    }
                    #expect(try await watch.events(2).map(\.text) == ["a=1", "a=2"], "\(server)")
                }
            }
            for server in [etcd, apus] {
                let role = EtcdAuthRoleAddRequest.with { $0.name = "r" }
                let _: EtcdAuthRoleAddResponse = try await server.call("\(EtcdService.auth)/RoleAdd", role)
                let grant = EtcdAuthRoleGrantPermissionRequest.with {
                    $0.name = "r"
                    $0.perm.permType = .UNRECOGNIZED(7)
                    $0.perm.key = Data("a".utf8)
                }
                let _: EtcdAuthRoleGrantPermissionResponse = try await server.call(
                    "\(EtcdService.auth)/RoleGrantPermission", grant)
                let found: EtcdAuthRoleGetResponse = try await server.call(
                    "\(EtcdService.auth)/RoleGet", EtcdAuthRoleGetRequest.with { $0.role = "r" })
                #expect(found.perm == [grant.perm], "\(server)")
            }
            // etcd 3.5 crashes on this request, so the expected message is that of 3.6.
            let target = EtcdRangeRequest.with {
                $0.key = Data("a".utf8)
                $0.sortTarget = .UNRECOGNIZED(9)
            }
            let rejection = try await apus.failure {
                let _: EtcdRangeResponse = try await apus.call("\(EtcdService.kv)/Range", target)
            }
            #expect(rejection == .invalidSortOption)
        }
    }

    private static let comparisons: [EtcdTxnRequest] = {
        let targets: [EtcdCompare.CompareTarget] = [.version, .create, .value, .lease, .UNRECOGNIZED(9)]
        let results: [EtcdCompare.CompareResult] = [.equal, .greater, .less, .notEqual, .UNRECOGNIZED(9)]
        var requests: [EtcdTxnRequest] = []
        for target in targets {
            for result in results {
                for key in ["a", "none"] {
                    requests.append(
                        .with {
                            $0.compare = [
                                .with {
                                    $0.key = Data(key.utf8)
                                    $0.target = target
                                    $0.result = result
                                }
                            ]
                        })
                }
            }
        }
        return requests
    }()

    private static let orders: [(EtcdRangeRequest.SortOrder, EtcdRangeRequest.SortTarget)] = [
        (.UNRECOGNIZED(9), .key), (.UNRECOGNIZED(9), .value), (.UNRECOGNIZED(9), .mod), (.none, .value),
    ]
}
