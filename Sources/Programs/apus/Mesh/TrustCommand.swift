import ApusCoordination
import ApusEtcd
import ApusIdentity
import ArgumentParser
import Foundation

/// A command of `apus mesh` that reads or changes the trust domain.
protocol TrustCommand: AsyncParsableCommand, Sendable {
    var connection: GlobalOptions { get }

    /// - Returns: what to print.
    func run(_ domain: TrustDomain) async throws -> String
}

extension TrustCommand {
    func run() async throws {
        do {
            if let store = try await connection.postgresStore(logger: .quiet) {
                return print(try await run(TrustDomain(store: store)))
            }
            let text = try await EtcdStore.with(
                connection.endpointList, settings: connection.settings(), logger: .quiet
            ) {
                try await run(TrustDomain(store: $0))
            }
            print(text)
        } catch let failure as CtlFailure {
            throw ValidationError(failure.message)
        } catch let error as CoordinationError {
            let doubt = error.mayHaveHappened ? "; the change may have been made, and the command can be repeated" : ""
            throw IdentityError(
                .unavailable,
                "the control plane at \(connection.endpointList.joined(separator: ",")): \(error.message)\(doubt)")
        }
    }
}

extension MeshCommand {
    struct KeyFiles: ParsableArguments {
        static let defaultDirectory = "apus-mesh"

        @Option(help: "The directory with authority.key.") var dir = defaultDirectory
        @Option(
            help: ArgumentHelp(
                "The key of the root, which can be kept offline. (default: root.key in --dir)", valueName: "file"))
        var rootKey: String?
    }

    struct Account: ExpressibleByArgument {
        static let help = ArgumentHelp(
            "Such as shop/order; an account alone is in the namespace 'default'.", valueName: "namespace/account")

        let namespace: String
        let name: String

        init?(argument: String) {
            let parts = argument.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
            guard (1...2).contains(parts.count) else { return nil }
            (namespace, name) = (parts.count == 2 ? parts[0] : "default", parts[parts.count - 1])
        }
    }

    static func unixUser(_ text: String) throws -> UInt32 {
        guard let user = UInt32(text) ?? getpwnam(text)?.pointee.pw_uid else {
            throw ValidationError("there is no user '\(text)' on this machine; give the user's number")
        }
        return user
    }
}
