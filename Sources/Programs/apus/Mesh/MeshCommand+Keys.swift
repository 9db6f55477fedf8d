import ApusAuthorization
import ApusCoordination
import ApusIdentity
import ApusMesh
import ArgumentParser
import Foundation

extension MeshCommand {
    struct Init: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create the trust domain: a root, an intermediate and the key of the authorities.",
            discussion: "A new mesh is strict. Repeating this changes nothing. `apus mesh destroy` undoes it.")

        @Option(help: "The trust domain, which is the first part of every SPIFFE ID.") var trustDomain = SPIFFEID
            .defaultTrustDomain
        @Option(help: "The lifetime of a workload certificate.") var certificateLife = "1h"
        @OptionGroup var keys: KeyFiles
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            let life = try TopicOptions.duration(certificateLife, of: "--certificate-life")
            let settings = TrustSettings(name: trustDomain, certificateLife: life)
            let isCreated: Bool = try await domain.create(
                settings, folder: keys.dir, rootKey: keys.rootKey, addFirstPolicies: Self.makeStrict)
            guard isCreated else {
                return "The trust domain \(trustDomain) already exists, and is unchanged."
            }
            return """
                Created the trust domain \(trustDomain).
                  \(keys.dir)/authority.key: every authority needs a copy
                  \(keys.rootKey ?? "\(keys.dir)/root.key"): only `apus mesh rotate` needs it; keep it offline
                Next: apus mesh authority --dir \(keys.dir)
                """
        }

        /// Requires mutual TLS in the whole mesh, unless the operator has already set its mode.
        private static func makeStrict(_ store: any CoordinationStore) async throws {
            let policies = StoredPolicies(store: store)
            let listing: StoredPolicies.Listing = try await policies.list()
            guard !listing.documents.contains(where: \.setsMeshMode) else {
                return try await TrustDomain(store: store).markPoliciesComplete()
            }
            try await policies.apply([listing.setting(strict: true, in: MeshWorkload.rootNamespace).document])
        }
    }

    struct Destroy: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Undo `init`: remove the trust domain from the store, and its keys from the disk.",
            discussion:
                "No certificate is renewed after it. It needs the authorities' key, so that it cannot affect another cluster."
        )

        @Flag(help: "Change only the store, for when the keys are lost.") var withoutKeys = false
        @OptionGroup var keys: KeyFiles
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            try await domain.destroy(folder: withoutKeys ? nil : keys.dir, rootKey: keys.rootKey)
            return "Removed the trust domain. Certificates that were issued stay valid until they expire."
        }
    }

    struct Rotate: TrustCommand {
        enum Part: String, CaseIterable, ExpressibleByArgument { case intermediate, root }

        static let configuration = CommandConfiguration(
            abstract: "Replace the intermediate or the root without interrupting traffic.",
            discussion: "The authorities finish the rollover of a root; `apus mesh roots` shows the progress.")

        @Argument(help: "What to replace.") var part: Part
        @OptionGroup var keys: KeyFiles
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String {
            guard part == .root else {
                try await domain.rotateIntermediate(folder: keys.dir, rootKey: keys.rootKey)
                return "The authorities sign with a new intermediate."
            }
            let begins = try await domain.rotateRoot(folder: keys.dir, rootKey: keys.rootKey)
            return """
                \(begins ? "Published a new root" : "A rollover is under way already"); its key is in \
                \(keys.rootKey ?? "\(keys.dir)/root.key").
                Workloads with a bundle file need the new output of `apus mesh roots --pem`.
                \(try await Roots.report(domain, asPEM: false))
                """
        }
    }

    struct Roots: TrustCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the roots, the intermediate, a rollover and the rules for Unix users.")

        @Flag(help: "Print only the roots, as a bundle file.") var pem = false
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run(_ domain: TrustDomain) async throws -> String { try await Self.report(domain, asPEM: pem) }

        static func report(_ domain: TrustDomain, asPEM: Bool) async throws -> String {
            guard let status = try await domain.status() else { throw IdentityError.noTrustDomain }
            if asPEM { return String(status.bundle.dropLast()) }
            func line(_ authority: TrustStatus.Authority) -> String {
                "\(authority.pin.prefix(12)) until \(authority.expires.ISO8601Format())"
            }
            let wait = "when an authority has run for \(status.phaseDuration.roughly) in this phase"
            let rollover =
                switch status.phase {
                case .steady: "none"
                case .publishing: "1 of 2: workloads get the new root; it signs \(wait)"
                case .retiring: "2 of 2: the new root signs; the old one is dropped \(wait)"
                }
            var lines = ["trust domain  \(status.name); certificates live \(status.certificateLife.roughly)"]
            lines += status.roots.map { "root          \(line($0))" }
            lines += ["intermediate  \(line(status.intermediate))", "rollover      \(rollover)"]
            lines += status.users.map { "Unix user     \($0.user) is \($0.id)" }
            return (lines + status.expiring()).joined(separator: "\n")
        }
    }
}
