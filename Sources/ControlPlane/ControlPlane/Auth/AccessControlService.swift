import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import ApusResilience
import ApusText
import Foundation
import NIOCore
import SwiftProtobuf

/// etcd's Auth service: users, roles and their permissions, and log-ins.
struct AccessControlService: Sendable {
    /// The maximum number of attempts at one login. A login starts over if users, roles or permissions change while its
    /// password is being checked.
    private static let maximumLoginAttempts = 10

    let member: LocalMember
    let tokens: AuthTokens
    let passwords: PasswordWorker
    let logins = LoginGuard()

    var service: GRPCService {
        GRPCService(EtcdService.auth) { service in
            addSwitches(to: &service)
            addUsers(to: &service)
            addRoles(to: &service)
        }
    }

    private func addSwitches(to service: inout GRPCService) {
        service.unary("AuthEnable", by: member) { (_: EtcdAuthEnableRequest, caller) async throws(EtcdError) in
            let header = try await change(.enable, caller)
            return EtcdAuthEnableResponse.with { $0.header = header }
        }
        service.unary("AuthDisable", by: member) { (_: EtcdAuthDisableRequest, caller) async throws(EtcdError) in
            let header = try await change(.disable, caller)
            return EtcdAuthDisableResponse.with { $0.header = header }
        }
        service.unary("AuthStatus", by: member) { (_: EtcdAuthStatusRequest, caller) async throws(EtcdError) in
            try await member.read(linearizable: true) { machine throws(EtcdError) in
                try machine.auth.checkRoot(caller)
                return EtcdAuthStatusResponse.with {
                    $0.header = member.header(machine.store.revision)
                    $0.enabled = machine.auth.isEnabled
                    $0.authRevision = machine.auth.revision
                }
            }
        }
        // `Authenticate` is the login call, so it needs no token.
        service.unary("Authenticate") { (request: EtcdAuthenticateRequest, call) in
            try await EtcdError.asStatus {
                try await authenticate(request.name, request.password, from: call.head.peer.address?.ipAddress)
            }
        }
    }

    private func addUsers(to service: inout GRPCService) {
        service.unary("UserAdd", by: member) { (request: EtcdAuthUserAddRequest, caller) async throws(EtcdError) in
            let hasNoPassword = request.options.noPassword
            let hash = hasNoPassword ? .empty : try await passwords.hash(request.password)
            let header = try await change(
                .addUser(name: request.name, passwordHash: hash, hasNoPassword: hasNoPassword), caller)
            return EtcdAuthUserAddResponse.with { $0.header = header }
        }
        service.unary("UserGet", by: member) { (request: EtcdAuthUserGetRequest, caller) async throws(EtcdError) in
            try Self.check(request.name)
            return try await member.read(linearizable: true) { machine throws(EtcdError) in
                try machine.auth.check(caller, readingUser: request.name)
                guard let user = machine.auth.users[request.name] else { throw .userNotFound }
                return EtcdAuthUserGetResponse.with {
                    $0.header = member.header(machine.store.revision)
                    $0.roles = user.roles
                }
            }
        }
        service.unary("UserList", by: member) { (_: EtcdAuthUserListRequest, caller) async throws(EtcdError) in
            try await member.read(linearizable: true) { machine throws(EtcdError) in
                try machine.auth.checkRoot(caller)
                return EtcdAuthUserListResponse.with {
                    $0.header = member.header(machine.store.revision)
                    $0.users = machine.auth.sortedUsers.map(\.name)
                }
            }
        }
        service.unary("UserDelete", by: member) {
            (request: EtcdAuthUserDeleteRequest, caller) async throws(EtcdError) in
            let header = try await change(.deleteUser(name: request.name), caller)
            return EtcdAuthUserDeleteResponse.with { $0.header = header }
        }
        service.unary("UserChangePassword", by: member) {
            (request: EtcdAuthUserChangePasswordRequest, caller) async throws(EtcdError) in
            let hash = try await passwordHash(request)
            let header = try await change(.changePassword(name: request.name, passwordHash: hash), caller)
            return EtcdAuthUserChangePasswordResponse.with { $0.header = header }
        }
        service.unary("UserGrantRole", by: member) {
            (request: EtcdAuthUserGrantRoleRequest, caller) async throws(EtcdError) in
            let header = try await change(.grantRole(user: request.user, role: request.role), caller)
            return EtcdAuthUserGrantRoleResponse.with { $0.header = header }
        }
        service.unary("UserRevokeRole", by: member) {
            (request: EtcdAuthUserRevokeRoleRequest, caller) async throws(EtcdError) in
            let header = try await change(.revokeRole(user: request.name, role: request.role), caller)
            return EtcdAuthUserRevokeRoleResponse.with { $0.header = header }
        }
    }

    private func addRoles(to service: inout GRPCService) {
        service.unary("RoleAdd", by: member) { (request: EtcdAuthRoleAddRequest, caller) async throws(EtcdError) in
            let header = try await change(.addRole(name: request.name), caller)
            return EtcdAuthRoleAddResponse.with { $0.header = header }
        }
        service.unary("RoleGet", by: member) { (request: EtcdAuthRoleGetRequest, caller) async throws(EtcdError) in
            try Self.check(request.role)
            return try await member.read(linearizable: true) { machine throws(EtcdError) in
                try machine.auth.check(caller, readingRole: request.role)
                guard let role = machine.auth.roles[request.role] else { throw .roleNotFound }
                return EtcdAuthRoleGetResponse.with {
                    $0.header = member.header(machine.store.revision)
                    $0.perm = role.permissions.map(EtcdPermission.init)
                }
            }
        }
        service.unary("RoleList", by: member) { (_: EtcdAuthRoleListRequest, caller) async throws(EtcdError) in
            try await member.read(linearizable: true) { machine throws(EtcdError) in
                try machine.auth.checkRoot(caller)
                return EtcdAuthRoleListResponse.with {
                    $0.header = member.header(machine.store.revision)
                    $0.roles = machine.auth.sortedRoles.map(\.name)
                }
            }
        }
        service.unary("RoleDelete", by: member) {
            (request: EtcdAuthRoleDeleteRequest, caller) async throws(EtcdError) in
            let header = try await change(.deleteRole(name: request.role), caller)
            return EtcdAuthRoleDeleteResponse.with { $0.header = header }
        }
        service.unary("RoleGrantPermission", by: member) {
            (request: EtcdAuthRoleGrantPermissionRequest, caller) async throws(EtcdError) in
            let permission = request.hasPerm ? AuthPermission(request.perm) : nil
            // Reject an empty key or range before the request enters the Raft log. Rejecting it later, when the log is
            // applied, would be unsafe: during an upgrade, older members lack this check and would apply the request.
            if let permission, permission.key.isEmpty || permission.range.isEmpty {
                try await member.read(linearizable: true) { machine throws(EtcdError) in
                    try machine.auth.checkRoot(caller)
                }
                throw .invalidAuthManagement
            }
            let header = try await change(.grantPermission(role: request.name, permission), caller)
            return EtcdAuthRoleGrantPermissionResponse.with { $0.header = header }
        }
        service.unary("RoleRevokePermission", by: member) {
            (request: EtcdAuthRoleRevokePermissionRequest, caller) async throws(EtcdError) in
            let header = try await change(
                .revokePermission(
                    role: request.role, key: Bytes(request.key), rangeEnd: Bytes(request.rangeEnd)), caller)
            return EtcdAuthRoleRevokePermissionResponse.with { $0.header = header }
        }
    }

    private func change(_ command: AuthCommand, _ caller: Caller?) async throws(EtcdError) -> EtcdResponseHeader {
        switch command {
        case .addUser(let name, _, _), .deleteUser(let name), .changePassword(let name, _), .addRole(let name),
            .deleteRole(let name), .grantPermission(let name, _), .revokePermission(let name, _, _):
            try Self.check(name)
        case .grantRole(let user, let role), .revokeRole(let user, let role):
            try Self.check(user)
            try Self.check(role)
        default: break
        }
        return member.header(try await member.propose(.auth(command, caller)).1)
    }

    /// Rejects a name with a long run of Unicode combining marks, which Swift takes quadratic time to hash or compare.
    private static func check(_ name: String) throws(EtcdError) {
        if CombiningMarks.exceed(in: name) {
            throw EtcdError(.invalidArgument, "auth: a name has \(CombiningMarks.excess())")
        }
    }

    private func authenticate(
        _ name: String, _ password: String, from address: String?
    ) async throws(EtcdError) -> EtcdAuthenticateResponse {
        try Self.check(name)
        for _ in 0..<Self.maximumLoginAttempts {
            let (user, authRevision, revision) = try await member.read(linearizable: true) {
                machine throws(EtcdError) in
                guard machine.auth.isEnabled else { throw .authNotEnabled }
                return (machine.auth.users[name], machine.auth.revision, machine.store.revision)
            }
            if user?.hasNoPassword == true { throw .passwordForUserWithoutPassword }
            try await verify(password, of: name, against: user?.passwordHash, from: address)
            let caller = Caller(user: name, authRevision: authRevision)
            if let signer = tokens.signer {
                // If the auth revision changed during the password check, the token would be stale, so start over.
                guard tokens.revision == authRevision else { continue }
                let token = try signer.token(for: caller)
                return .with {
                    $0.header = member.header(revision)
                    $0.token = token
                }
            }
            let secret = AuthTokens.makeSecret()
            do throws(EtcdError) {
                let command = AuthCommand.authenticate(user: name, digest: AuthTokens.digest(secret))
                let (response, revision) = try await member.propose(.auth(command, caller))
                guard case .auth(.authenticated(let number)) = response else { break }
                return .with {
                    $0.header = member.header(revision)
                    $0.token = "\(secret).\(number)"
                }
            } catch {
                guard error == .oldAuthRevision else { throw error }
            }
        }
        throw .oldAuthRevision
    }

    /// Checks a password. Failed logins are throttled for each pair of client address and user name, so that wrong
    /// guesses from one address cannot lock the user out everywhere.
    private func verify(
        _ password: String, of name: String, against hash: Bytes?, from address: String?
    ) async throws(EtcdError) {
        let isRight: Bool?
        do {
            // The throttle's key contains a hash of the name, because the name itself could be very long.
            isRight = try await logins.attempt("\(address ?? "") \(name.hashValue)") {
                try await passwords.verify(password, against: hash) ? true : nil
            }
        } catch {
            throw error as? EtcdError ?? .tooManyRequests
        }
        guard isRight == true else { throw .authenticationFailed }
    }

    /// Returns the hash to store for a password change. A request without a plaintext password supplies the hash in
    /// `hashedPassword`, as base64. If both fields are empty, the result is an empty hash, which no password matches.
    private func passwordHash(_ request: EtcdAuthUserChangePasswordRequest) async throws(EtcdError) -> Bytes {
        if !request.password.isEmpty { return try await passwords.hash(request.password) }
        guard let hash = Data(base64Encoded: request.hashedPassword) else { throw .passwordForUserWithoutPassword }
        return Bytes(hash)
    }
}

extension EtcdError {
    /// The code is `.unknown` because etcd 3.5 gives this error no specific status code.
    static let passwordForUserWithoutPassword = EtcdError(
        .unknown, "auth: authentication failed, password was given for no password user")
}
