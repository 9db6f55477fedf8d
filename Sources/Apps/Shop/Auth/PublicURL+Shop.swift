import ApusApp
import ApusGateway
import NIOCore

extension PublicURL {
    init(_ settings: RunSettings, gateway: Gateway? = nil) {
        if let origin = settings.publicURL {
            self.init(origin)
        } else {
            self.init(host: settings.host, port: settings.port) { try await gateway?.boundAddress.port }
        }
    }
}
