import ArgumentParser

struct ManifestCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "manifest", abstract: "Generate Kubernetes manifests, systemd units or a Compose file.")
    }

    @OptionGroup var settings: ManifestSettings

    func run() async throws {
        let files = try settings.files(for: await A.describe(secrets: .current))
        guard let output = settings.output else {
            for file in files { print(file.text) }
            return
        }
        for file in files { print(try file.write(into: output)) }
    }
}
