import ApusAuthorization
import ApusCoordination
import ApusMesh
import ApusText
import ArgumentParser

/// The period in which plaintext calls are considered.
struct ClearCallWindow: ParsableArguments {
    @Option(help: "Consider plaintext calls within this period; up to 1h.") var within = "5m"

    var duration: Duration { GoDuration.parse(within) ?? .zero }

    func validate() throws {
        guard duration > .zero, duration <= .seconds(3600) else {
            throw ValidationError("--within \(within): expected a duration such as 30s or 5m, of at most 1h")
        }
    }
}

extension [String] {
    /// The first 50 elements as indented lines, and the number of the rest.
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
            print("narrower policies still \(strict ? "accept" : "reject") plaintext:\n\(exceptions.listed)")
        }
        for line in listing.problems {
            printError("warning: a stored policy is invalid, and blocks updates of its namespace: \(line)")
        }
    }
}

extension MeshCommand {
    struct Strict: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "strict", abstract: "Require mutual TLS, unless that would lock out a caller.",
            discussion:
                "Asks the workloads for their plaintext callers. If there are any, it lists them and changes nothing.")

        @Option(name: .shortAndLong, help: "Only this namespace, not the whole mesh.") var namespace: MeshNamespace?
        @OptionGroup var window: ClearCallWindow
        @Flag(help: "Proceed even if callers are locked out.") var force = false
        @Flag(help: "Only report who would be locked out.") var dryRun = false
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let namespace = namespace?.name ?? MeshWorkload.rootNamespace
            let survey = try await MeshSurvey(store: store)
            let policies = try survey.stored.setting(strict: true, in: namespace).all
            let leftOut = survey.leftOut(by: policies, within: window.duration)
            if leftOut.isEmpty {
                print(
                    "no caller is locked out, based on the last \(window.within) of \(survey.runningCount) running instances"
                )
            } else {
                print("\(force && !dryRun ? "left out" : "would be locked out"):\n\(leftOut.listed)")
            }
            let unaffected = survey.followersOfFiles(in: namespace)
            if !unaffected.isEmpty { print("not affected, as their policies come from files:\n\(unaffected.listed)") }
            guard leftOut.isEmpty || force else {
                throw CommandError(
                    "nothing was changed. Give these callers a sidecar and try again after \(window.within), or with a "
                        + "shorter --within; --force locks them out")
            }
            if !dryRun { try await set(strict: true, in: namespace, survey.stored, store: store) }
        }
    }

    struct Permissive: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "permissive", abstract: "Accept plaintext as well as mutual TLS again.")

        @Option(name: .shortAndLong, help: "Only this namespace, not the whole mesh.") var namespace: MeshNamespace?
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let listing = try await StoredPolicies(store: store).list()
            try await set(strict: false, in: namespace?.name ?? MeshWorkload.rootNamespace, listing, store: store)
        }
    }
}
