import ApusDeployment
import ApusHealer
import ApusHealing
import ApusKubernetes
import ArgumentParser

struct HealerOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Run a healer: it tells what it would do, asks first, or acts.",
            discussion: "With --endpoints it can drain instances and roll settings back.", valueName: "tell|ask|act"))
    var heal: String?
    @Option(help: ArgumentHelp("Its playbooks, in YAML.", discussion: "Default: the standard ones.", valueName: "file"))
    var playbooks: String?
    @Option(help: ArgumentHelp("Restart and scale through the `apus up` with this data folder.", valueName: "folder"))
    var supervisor: String?
    @Flag(help: "Restart and scale through Kubernetes: by KUBECONFIG, ~/.kube/config, or this pod's service account.")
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
        guard supervisor != "" else { throw ValidationError("--supervisor: the path of a folder is missing") }
    }

    /// Nil without `--heal`.
    func settings() throws -> HealerSettings? {
        guard let level = heal.flatMap(HealingLevel.init) else { return nil }
        let deployment: (any Deployment)? =
            kubernetes
            ? KubernetesDeployment(try .standard(context: nil)) : supervisor.map { SupervisorClient(folder: $0) }
        return HealerSettings(level, playbookFile: playbooks, deployment: deployment)
    }
}
