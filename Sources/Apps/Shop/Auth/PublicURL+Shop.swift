import ApusApp
import ApusGateway
import ArgumentParser
import NIOCore

extension PublicURL {
    init(_ settings: RunSettings, gateway: Gateway? = nil) {
        if let origin = settings.publicURL {
            self.init(origin)
        } else {
            self.init(host: settings.host, port: settings.port) { try await gateway?.boundAddress.port }
        }
    }

    static var help: ArgumentHelp {
        ArgumentHelp(
            "The URL under which clients reach the shop; its OAuth issuer.",
            discussion:
                "The same for all its processes. Environment: SHOP_PUBLIC_URL. Default: that of --host and --port.",
            valueName: "url")
    }
}
