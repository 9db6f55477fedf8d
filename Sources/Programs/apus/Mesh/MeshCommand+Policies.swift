import ApusAuthorization
import ApusConfig
import ApusCoordination
import ApusDocuments
import ApusEtcd
import ApusMesh
import ApusText
import ArgumentParser

protocol MeshPolicyCommand: AsyncParsableCommand {
    var connection: GlobalOptions { get }

    func run(_ store: any CoordinationStore) async throws
}

extension MeshPolicyCommand {
    /// Exits with status 1 for a rejection, and 2 if the control plane cannot be used.
    func run() async throws {
        do {
            if let store = try await connection.postgresStore(logger: .quiet) { return try await run(store) }
            try await EtcdClient.with(connection.endpointList, settings: connection.settings(), logger: .quiet) {
                try await run(EtcdStore($0, logger: .quiet))
            }
        } catch let error as CoordinationError {
            let doubt = error.mayHaveHappened ? "; the change may have been made" : ""
            printError(
                "Error: \(error.message)\(doubt); check --endpoints (\(connection.endpointList.joined(separator: ",")))"
            )
            throw ExitCode(2)
        } catch let failure as CtlFailure {
            throw ValidationError(failure.message)
        }
    }

    func printError(_ line: String) { StandardStream.error.print(line) }

    func read(_ files: [String], namespace: String) throws -> [MeshDocument] {
        let (documents, skipped) = try MeshDocument.read(PolicyText.read(files), namespace: namespace)
        for line in skipped + documents.flatMap(\.warnings) { printError("warning: \(line)") }
        guard !documents.isEmpty else {
            throw PolicyError("there is no security policy in it", file: files.joined(separator: ", "))
        }
        return documents
    }
}

struct MeshNamespace: ExpressibleByArgument {
    let name: String

    init?(argument: String) {
        guard MeshDocument.isName(argument) else { return nil }
        name = argument
    }
}

/// A kind, as `kubectl` takes it: in any case, in the plural, or by its short name.
private func policyKind(_ word: String) -> MeshPolicy.Kind? {
    let names: [MeshPolicy.Kind: [String]] = [
        .authorization: ["ap", "authorizationpolicies"], .peerAuthentication: ["pa", "peerauthentications"],
        .requestAuthentication: ["ra", "requestauthentications"],
    ]
    return MeshPolicy.Kind.allCases.first {
        ([$0.rawValue.lowercased()] + names[$0, default: []]).contains(word.lowercased())
    }
}

/// `NAME` or `NAMESPACE/NAME`.
private func policyName(_ word: String) -> (namespace: String?, name: String) {
    let parts = word.split(separator: "/", maxSplits: 1).map(String.init)
    return parts.count == 2 ? (parts[0], parts[1]) : (nil, word)
}

extension MeshCommand {
    struct Apply: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "apply",
            abstract: "Store Istio security policies and extensionProviders atomically.")

        @Argument(help: "YAML or JSON files, directories of them, or - for the standard input.") var files: [String] =
            []
        @Option(name: .shortAndLong, help: "The same, as kubectl takes it; can be repeated.") var file: [String] = []
        @Option(name: .shortAndLong, help: "The namespace of policies that name none (default).") var namespace:
            MeshNamespace?
        @Flag(help: "Only check the files; needs no control plane.") var dryRun = false
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func validate() throws {
            if files.isEmpty && file.isEmpty { throw ValidationError("name a file with policies") }
        }

        func run(_ store: any CoordinationStore) async throws {
            let documents = try read(files + file, namespace: namespace?.name ?? "default")
            if dryRun { return documents.forEach { print("\($0.policy.title) is valid") } }
            let policies = StoredPolicies(store: store)
            for (document, change) in zip(documents, try await policies.apply(documents)) {
                print("\(document.policy.title) \(change.rawValue)")
            }
            let listing = try await policies.list()
            for line in listing.shadowed + listing.missingProviders { printError("warning: \(line)") }
            if !listing.isComplete { printError("warning: workloads cannot start: \(StoredPolicies.incompleteAdvice)") }
            for line in listing.problems {
                printError("warning: a stored policy is invalid, and blocks updates of its namespace: \(line)")
            }
        }
    }

    struct Delete: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete", abstract: "Remove policies atomically.",
            usage: "apus mesh delete KIND [NAMESPACE/]NAME…\napus mesh delete FILE…")

        @Argument(help: "A kind and names, or the files that were applied.") var words: [String] = []
        @Option(name: .shortAndLong, help: "A file that was applied; can be repeated.") var file: [String] = []
        @Option(name: .shortAndLong, help: "The namespace of policies that name none (default).") var namespace:
            MeshNamespace?
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let namespace = namespace?.name ?? "default"
            let kind = words.first.flatMap(policyKind)
            let names = words.dropFirst().map(policyName).compactMap { name in
                kind.map { (kind: $0, namespace: name.namespace ?? namespace, name: name.name) }
            }
            let files = (kind == nil ? words : []) + file
            let documents = try files.isEmpty ? [] : read(files, namespace: namespace)
            guard !names.isEmpty || !documents.isEmpty else {
                throw ValidationError("name a kind and a policy, or a file")
            }
            try await StoredPolicies(store: store).delete(names, documents: documents)
            for name in names { print("\(name.kind.rawValue) \(name.namespace)/\(name.name) deleted") }
            for document in documents { print("\(document.policy.title) deleted") }
        }
    }

    struct Get: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "get", abstract: "Print the stored policies as YAML that `apus mesh apply` accepts.")

        @Argument(help: "Only of this kind.") var kind: String?
        @Argument(help: "Only this one: NAME or NAMESPACE/NAME.") var name: String?
        @Option(name: .shortAndLong, help: "Only of this namespace.") var namespace: MeshNamespace?
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let kind = try kind.map { word in
                if let kind = policyKind(word) { return kind }
                let kinds: String = MeshPolicy.Kind.allCases.map(\.rawValue).joined(separator: " or ")
                throw ValidationError("'\(word)' is not \(kinds)")
            }
            let wanted = name.map(policyName)
            let namespace = wanted?.namespace ?? namespace?.name
            let listing = try await StoredPolicies(store: store).list()
            let documents = listing.documents.filter {
                let policy = $0.policy
                if policy.providers != nil { return kind == nil && namespace == nil }
                return (kind ?? policy.kind, namespace ?? policy.namespace, wanted?.name ?? policy.name)
                    == (policy.kind, policy.namespace, policy.name)
            }
            for line in listing.problems { printError("warning: \(line)") }
            if let name, documents.isEmpty { throw CommandError("there is no such policy as \(name)") }
            print(documents.map(\.text).joined(separator: "---\n"), terminator: "")
        }
    }
}
