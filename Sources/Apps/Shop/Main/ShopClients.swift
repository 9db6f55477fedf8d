import ApusApp
import ApusCoordination
import ApusMesh

/// The clients of a process, or those of one partition, whose calls stay within it.
struct ShopClients: Sendable {
    let controls: ShopControls
    private let directory: ServiceDirectory
    private var settings: ServiceClientSettings = ServiceClientSettings()
    private let shared: PeerClient

    init(of runtime: AppRuntime, controls: ShopControls) {
        self.controls = controls
        directory = runtime.directory
        settings.partition = runtime.partition?.announcement
        shared = PeerClient(directory: directory, settings: settings, controls: controls)
    }

    /// Returns the shared client, or in the mesh a new one that calls under the member's name.
    func client(of member: MeshMember?) -> PeerClient {
        guard let member else { return shared }
        var settings: ServiceClientSettings = settings
        settings.join(member)
        return PeerClient(directory: directory, settings: settings, controls: controls)
    }
}
