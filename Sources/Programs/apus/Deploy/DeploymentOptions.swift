import ApusDeployment
import ApusKubernetes
import ApusText
import ArgumentParser
import Foundation

struct SupervisorOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The data directory of the supervisor (`apus up` or `shop cluster`).",
            discussion: "Environment: APUS_DATA. Default: ./apus-data.", valueName: "directory"))
    var data: String?

    var dataDirectory: String { data ?? ProcessInfo.processInfo.environment["APUS_DATA"] ?? "apus-data" }

    func validate() throws {
        guard !dataDirectory.isEmpty else { throw ValidationError("--data: the path of a directory is missing") }
    }
}

struct DeploymentOptions: ParsableArguments {
    @OptionGroup var supervisor: SupervisorOptions
    @Flag(help: "Use Kubernetes, with KUBECONFIG, ~/.kube/config or this pod's service account.")
    var kubernetes = false
    @Option(help: ArgumentHelp("Use Kubernetes, with this kubeconfig file.", valueName: "file"))
    var kubeconfig: String?
    @Option(help: ArgumentHelp("The kubeconfig context to use.", valueName: "name"))
    var context: String?
    @Option(name: .shortAndLong, help: ArgumentHelp("The Kubernetes namespace to use.", valueName: "name"))
    var namespace: String?

    private var usesKubernetes: Bool { kubernetes || kubeconfig != nil }

    func validate() throws {
        if usesKubernetes, supervisor.data != nil {
            throw ValidationError("--data: cannot be combined with Kubernetes")
        }
        if !usesKubernetes, context != nil || namespace != nil {
            throw ValidationError("--context and --namespace need --kubernetes or --kubeconfig")
        }
    }

    func open() throws -> any Deployment {
        guard usesKubernetes else { return SupervisorClient(folder: supervisor.dataDirectory) }
        var access =
            try kubeconfig.map { try KubernetesAccess.kubeconfig($0, context: context) } ?? .standard(context: context)
        access.namespace = namespace ?? access.namespace
        return KubernetesDeployment(access)
    }
}

struct ChangeOptions: ParsableArguments {
    @OptionGroup var deployment: DeploymentOptions
    @Option(
        help: ArgumentHelp(
            "Wait until the change is complete, and fail after this timeout, such as 30s.", valueName: "duration"))
    var wait: String?

    func validate() throws {
        if let wait { _ = try GoDuration.value(wait, of: "--wait") }
    }

    func change(_ name: String, _ body: (any Deployment) async throws -> Void) async throws {
        let opened: any Deployment = try deployment.open()
        try await body(opened)
        try await report(name, on: opened)
    }

    func report(_ name: String, on deployment: any Deployment) async throws {
        if let limit = wait.flatMap(GoDuration.parse) { try await deployment.settled(name, within: limit) }
        print(DeploymentTable([try await deployment.service(name)]).text)
    }
}
