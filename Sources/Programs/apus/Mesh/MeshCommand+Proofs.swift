import ApusIdentity
import ArgumentParser

extension MeshCommand {
    struct Token: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print a join token, with which one workload gets an identity.",
            discussion: "  APUS_MESH_TOKEN=$(apus mesh token shop/order)")

        @Argument(help: Account.help) var account: Account
        @Option(help: "How long the token is valid.") var ttl = "1h"
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            try await domain.makeToken(
                namespace: account.namespace, account: account.name, life: TopicOptions.duration(ttl, of: "--ttl"))
        }
    }

    struct AllowUser: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Give a Unix user an identity on the --socket of every authority.")

        @Argument(help: ArgumentHelp("A name or a number.", valueName: "user")) var unixUser: String
        @Argument(help: Account.help) var account: Account
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            let user = try MeshCommand.unixUser(unixUser)
            return
                "Unix user \(user) is \(try await domain.allow(user: user, namespace: account.namespace, account: account.name))."
        }
    }

    struct DenyUser: TrustCommand {
        static let configuration = CommandConfiguration(abstract: "Undo `allow-user`.")

        @Argument(help: ArgumentHelp("A name or a number.", valueName: "user")) var unixUser: String
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            let user = try MeshCommand.unixUser(unixUser)
            return
                "Unix user \(user) \(try await domain.deny(user: user) ? "has no identity any more" : "had no identity")."
        }
    }

    struct Revoke: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Stop renewing the current certificates of an identity, and invalidate its join tokens.")

        @Argument(help: Account.help) var account: Account
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            let id = try await domain.revoke(namespace: account.namespace, account: account.name)
            return "Workloads of \(id) need a new proof of identity. Their certificates stay valid until they expire."
        }
    }
}
