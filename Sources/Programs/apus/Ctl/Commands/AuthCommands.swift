import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ArgumentParser
import SwiftProtobuf

struct AuthCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "auth", abstract: "Enable or disable authentication.",
        subcommands: [Enable.self, Disable.self, Status.self])

    struct Enable: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Enable authentication.",
            discussion: """
                Create the user `root` first: apus ctl user add root. It gets the role `root`, which has all permissions.
                """)
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            do {
                _ = try await session.client.authEnable()
            } catch let error as GRPCError where EtcdError(error.code, error.message) == .rootRoleMissing {
                // Creates the root role for an operator who has only created the root user.
                _ = try? await session.client.roleAdd(.with { $0.name = "root" })
                _ = try await session.client.userGrantRole(
                    .with {
                        $0.user = "root"
                        $0.role = "root"
                    })
                _ = try await session.client.authEnable()
            }
            print("Authentication Enabled")
        }
    }

    struct Disable: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Disable authentication.")
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            _ = try await session.client.authDisable()
            print("Authentication Disabled")
        }
    }

    struct Status: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Show whether authentication is enabled.")
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let response = try await session.client.authStatus()
            try session.output.show(response) { text in
                text.line("Authentication Status: \(response.enabled)")
                text.line("AuthRevision: \(response.authRevision)")
            }
        }
    }
}
