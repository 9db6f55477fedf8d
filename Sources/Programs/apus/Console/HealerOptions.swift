import ApusDeployment
import ApusHealer
import ApusHealing
import ApusKubernetes
import ArgumentParser

struct HealerOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Run a healer, which only notifies (tell), waits for approval (ask) or remediates (act).",
            discussion: "With --endpoints it can drain instances and roll settings back.", valueName: "tell|ask|act"))
    var heal: String?
    @Option(
        help: ArgumentHelp("A YAML file of playbooks.", discussion: "Default: the built-in ones.", valueName: "file"))
    var playbooks: String?
    @Option(
        help: ArgumentHelp(
            "Restart, scale and roll back through the `apus up` with this data directory.", valueName: "path"))
    var supervisor: String?
    @Flag(help: "Restart, scale and roll back through Kubernetes, found by KUBECONFIG, ~/.kube/config or this pod.")
    var kubernetes = false

    func validate() throws {
        if let heal, HealingLevel(rawValue: heal) == nil {
            throw ValidationError("--heal: '\(heal)' is not tell, ask or act")
        }
        guard heal != nil || playbooks == nil && supervisor == nil && !kubernetes else {
            throw ValidationError("--playbooks, --supervisor and --kubernetes need --heal")
        }
        guard supervisor == nil || !kubernetes else {
            throw ValidationError("--supervisor: cannot be combined with --kubernetes")
        }
        guard supervisor != "" else { throw ValidationError("--supervisor: the path of a directory is missing") }
    }

    func settings() throws -> HealerSettings? {
        guard let level = heal.flatMap(HealingLevel.init) else { return nil }
        let deployment: (any Deployment)? =
            kubernetes
            ? KubernetesDeployment(try .standard(context: nil)) : supervisor.map { SupervisorClient(folder: $0) }
        return HealerSettings(level, playbookFile: playbooks, deployment: deployment)
    }
}
