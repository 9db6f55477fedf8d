import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Auth service") struct AccessControlServiceTests {
    private static let adjust: @Sendable (inout ControlPlaneSettings) -> Void = { $0.bcryptCost = 4 }

    @Test("A user may do what its roles allow, on every member, with a token from any member")
    func tokens() async throws {
        try await TestCluster.with(members: 3, Self.adjust) { members in
            try await members[0].enableAuth()
            for turn in 0..<6 {
                let token = try await members[turn % 3].token("u", "secret-u")
                for member in members {
                    try await member.put("a/1", as: token)
                    #expect(try await member.failure { try await member.put("b", as: token) } == .permissionDenied)
                }
            }
            let root = try await members[1].token("root", "secret-root")
            for member in members { try await member.put("b", as: root) }
        }
    }

    @Test func `wrong passwords are throttled`() async throws {
        try await TestCluster.with(Self.adjust) { members in
            try await members[0].enableAuth()
            try await eventually {
                try await members[0].failure { _ = try await members[0].token("u", "wrong") } == .tooManyRequests
            }
            _ = try await members[0].token("root", "secret-root")
        }
    }

    @Test("Requests without a token, or with a wrong one, are rejected")
    func invalidTokens() async throws {
        try await TestCluster.with(Self.adjust) { members in
            let member = members[0]
            #expect(try await member.failure { _ = try await member.token("root", "x") } == .authNotEnabled)
            #expect(try await member.failure { try await member.auth("AuthEnable") } == .rootUserMissing)
            try await member.enableAuth()
            #expect(try await member.failure { _ = try await member.put("a", "") } == .userEmpty)
            #expect(try await member.failure { _ = try await member.value("a") } == .userEmpty)
            #expect(try await member.failure { try await member.put("a", as: "abc.1") } == .invalidAuthToken)
            #expect(try await member.failure { try await member.put("a", as: "abc.99999") } == .invalidAuthToken)
            #expect(try await member.failure { try await member.put("a", as: "") } == .invalidAuthToken)
            for (name, password) in [("root", "wrong"), ("nobody", "x"), ("root", "")] {
                #expect(
                    try await member.failure { _ = try await member.token(name, password) } == .authenticationFailed)
            }
            let token = try await member.token("u", "secret-u")
            for method in ["AuthEnable", "AuthDisable", "AuthStatus", "UserList", "RoleList"] {
                #expect(try await member.failure { try await member.auth(method, as: token) } == .permissionDenied)
                #expect(try await member.failure { try await member.auth(method) } == .userEmpty)
            }
            let old = try await member.token("u", "secret-u")
            let change = EtcdAuthUserChangePasswordRequest.with {
                $0.name = "u"
                $0.password = "other"
            }
            let root = try await member.token("root", "secret-root")
            let _: EtcdAuthUserChangePasswordResponse = try await member.call(
                "\(EtcdService.auth)/UserChangePassword", change, metadata: ["token": root])
            #expect(try await member.failure { try await member.put("a/1", as: old) } == .invalidAuthToken)
            #expect(try await member.failure { _ = try await member.token("u", "secret-u") } == .authenticationFailed)
            let last = try await member.token("u", "other")
            try await member.put("a/1", as: last)
            // A user who had logged in can continue after authentication is disabled.
            try await member.auth("AuthDisable", as: root)
            try await member.put("b", as: last)
        }
    }

    @Test("An expired token is reported as invalid for every request, so that clients get a new one")
    func expired() async throws {
        try await TestCluster.with(members: 1) { settings in
            settings.bcryptCost = 4
            settings.authTokenTTL = .milliseconds(1)
        } _: { members in
            let member = members[0]
            try await member.enableAuth()
            let token = try await member.token("root", "secret-root")
            try await eventually {
                try await member.failure { try await member.put("a", as: token) } == .invalidAuthToken
            }
            let metadata = TestMember.metadata(token)
            let rejections = [
                try await member.failure {
                    let request = EtcdRangeRequest.with { $0.key = Data("a".utf8) }
                    let _: EtcdRangeResponse = try await member.call(
                        "\(EtcdService.kv)/Range", request, metadata: metadata)
                },
                try await member.failure {
                    let request = EtcdLeaseGrantRequest.with { $0.ttl = 10 }
                    let _: EtcdLeaseGrantResponse = try await member.call(
                        "\(EtcdService.lease)/LeaseGrant", request, metadata: metadata)
                },
                try await member.failure {
                    let request = EtcdLockRequest.with { $0.name = Data("l".utf8) }
                    let _: EtcdLockResponse = try await member.call(
                        "\(EtcdService.lock)/Lock", request, metadata: metadata)
                },
                try await member.failure { try await member.auth("UserList", as: token) },
            ]
            // As in etcd, the lock and election recipes act as internal clients, and lose the status code.
            let lost = EtcdError(.unknown, EtcdError.invalidAuthToken.message)
            #expect(rejections == [.invalidAuthToken, .invalidAuthToken, lost, .invalidAuthToken])
        }
    }

    @Test("Users and roles survive a restart; passwords and tokens are never written")
    func restart() async throws {
        let cluster = try await TestCluster(Self.adjust)
        let first = try cluster.start()
        try await first.enableAuth()
        let token = try await first.token("u", "secret-u")
        try await first.put("a/1", as: token)
        await first.stop()
        for secret in ["secret-u", "secret-root", String(token.prefix { $0 != "." })] {
            #expect(try !Self.isWritten(secret, below: cluster.settings[0].dataFolder), "\(secret)")
        }
        #expect(try Self.isWritten("a/1", below: cluster.settings[0].dataFolder))
        let second = try cluster.start()
        #expect(try await second.failure { _ = try await second.value("a/1") } == .userEmpty)
        try await second.put("a/1", as: try await second.token("u", "secret-u"))
        await second.stop()
    }

    private static func isWritten(_ text: String, below folder: String) throws -> Bool {
        let files = FileManager.default.enumerator(atPath: folder)?.compactMap { $0 as? String } ?? []
        return files.contains { file in
            FileManager.default.contents(atPath: "\(folder)/\(file)")?.range(of: Data(text.utf8)) != nil
        }
    }
}
