import ApusAuthorization
import ApusCoordination
import ApusMesh
import ApusText
import ArgumentParser

/// How far back calls in clear text count.
struct ClearCallWindow: ParsableArguments {
    @Option(help: "Calls in clear text count if they are this recent; up to 1h.") var within = "5m"

    var duration: Duration { GoDuration.parse(within) ?? .zero }

    func validate() throws {
        guard duration > .zero, duration <= .seconds(3600) else {
            throw ValidationError("--within \(within): expected a duration such as 30s or 5m, of at most 1h")
        }
    }
}

extension [String] {
    /// As indented lines, so many that a person can read them.
    var listed: String {
        let shown = 50
        return (prefix(shown) + (count > shown ? ["… and \(count - shown) more"] : [])).map { "  \($0)" }
            .joined(separator: "\n")
    }
}

extension MeshPolicyCommand {
    fileprivate func set(
        strict: Bool, in namespace: String, _ listing: StoredPolicies.Listing, store: any CoordinationStore
    ) async throws {
        let document = try listing.setting(strict: strict, in: namespace).document
        try await StoredPolicies(store: store).apply([document])
        let isMesh = namespace == MeshWorkload.rootNamespace
        let undo = "apus mesh \(strict ? "permissive" : "strict")\(isMesh ? "" : " --namespace \(namespace)")"
        print(
            "\(isMesh ? "the mesh" : "the namespace \(namespace)") is \(strict ? "strict" : "permissive") "
                + "(\(document.policy.title)); `\(undo)` undoes it")
        let exceptions = listing.exceptions(toStrict: strict, in: namespace)
        if !exceptions.isEmpty {
            print("narrower policies still \(strict ? "accept" : "refuse") clear text:\n\(exceptions.listed)")
        }
        for line in listing.problems { tell("warning: a stored policy is wrong, and holds up its namespace: \(line)") }
    }
}

extension MeshCommand {
    struct Strict: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "strict", abstract: "Requires mutual TLS, if that leaves nobody out.",
            discussion:
                "Asks the workloads who calls them in clear. If anybody does, it lists them and changes nothing.")

        @Option(name: .shortAndLong, help: "Only this namespace, not the whole mesh.") var namespace: MeshNamespace?
        @OptionGroup var window: ClearCallWindow
        @Flag(help: "Even if callers are left out.") var force = false
        @Flag(help: "Only report who would be left out.") var dryRun = false
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let namespace = namespace?.name ?? MeshWorkload.rootNamespace
            let survey = try await MeshSurvey(store: store)
            let policies = try survey.stored.setting(strict: true, in: namespace).all
            let leftOut = survey.leftOut(by: policies, within: window.duration)
            if leftOut.isEmpty {
                print("nobody is left out, by the last \(window.within) of \(survey.runningCount) running instances")
            } else {
                print("\(force && !dryRun ? "left out" : "would be left out"):\n\(leftOut.listed)")
            }
            let unaffected = survey.followersOfFiles(in: namespace)
            if !unaffected.isEmpty { print("not affected, as their policies come from files:\n\(unaffected.listed)") }
            guard leftOut.isEmpty || force else {
                throw ServerFlaw(
                    "nothing was changed. Give these callers a sidecar and try again after \(window.within), or with a "
                        + "shorter --within; --force leaves them out")
            }
            if !dryRun { try await set(strict: true, in: namespace, survey.stored, store: store) }
        }
    }

    struct Permissive: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "permissive", abstract: "Accepts clear text beside mutual TLS again.")

        @Option(name: .shortAndLong, help: "Only this namespace, not the whole mesh.") var namespace: MeshNamespace?
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let listing = try await StoredPolicies(store: store).list()
            try await set(strict: false, in: namespace?.name ?? MeshWorkload.rootNamespace, listing, store: store)
        }
    }
}
