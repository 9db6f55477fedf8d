import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf

extension EtcdCaller {
    /// Enables authentication with root, and "u", who may do everything below "a/". Passwords are "secret-" + name.
    func enableAuth() async throws {
        for name in ["root", "u"] {
            let user = EtcdAuthUserAddRequest.with {
                $0.name = name
                $0.password = "secret-\(name)"
            }
            let _: EtcdAuthUserAddResponse = try await call("\(EtcdService.auth)/UserAdd", user)
            let role = EtcdAuthRoleAddRequest.with { $0.name = name }
            let _: EtcdAuthRoleAddResponse = try await call("\(EtcdService.auth)/RoleAdd", role)
            let grant = EtcdAuthUserGrantRoleRequest.with {
                $0.user = name
                $0.role = name
            }
            let _: EtcdAuthUserGrantRoleResponse = try await call("\(EtcdService.auth)/UserGrantRole", grant)
        }
        let permission = EtcdAuthRoleGrantPermissionRequest.with {
            $0.name = "u"
            $0.perm.permType = .readwrite
            $0.perm.key = Data("a/".utf8)
            $0.perm.rangeEnd = Data("a0".utf8)
        }
        let _: EtcdAuthRoleGrantPermissionResponse = try await call(
            "\(EtcdService.auth)/RoleGrantPermission", permission)
        try await auth("AuthEnable")
    }

    /// A method of the auth service whose request is empty.
    func auth(_ method: String, as token: String? = nil) async throws {
        let _: EtcdAuthEnableResponse = try await call(
            "\(EtcdService.auth)/\(method)", EtcdAuthEnableRequest(), metadata: Self.metadata(token))
    }

    func token(_ name: String, _ password: String) async throws -> String {
        let request = EtcdAuthenticateRequest.with {
            $0.name = name
            $0.password = password
        }
        let response: EtcdAuthenticateResponse = try await call("\(EtcdService.auth)/Authenticate", request)
        return response.token
    }

    func put(_ key: String, as token: String) async throws {
        let request = EtcdPutRequest.with { $0.key = Data(key.utf8) }
        let _: EtcdPutResponse = try await call("\(EtcdService.kv)/Put", request, metadata: Self.metadata(token))
    }

    static func metadata(_ token: String?) -> GRPCMetadata { token.map { ["token": $0] } ?? [:] }

    /// Returns the etcd error that `body` throws, or nil if it succeeds.
    func failure(_ body: () async throws -> Void) async throws -> EtcdError? {
        do {
            try await body()
            return nil
        } catch let error as GRPCError {
            return EtcdError(error.code, error.message)
        }
    }
}
