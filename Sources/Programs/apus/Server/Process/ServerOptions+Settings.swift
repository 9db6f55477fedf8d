import ApusControlPlane

extension ServerOptions {
    /// - Throws: `CommandError` for a certificate or a key that cannot be read.
    func settings() throws(CommandError) -> ControlPlaneSettings {
        var settings: ControlPlaneSettings = member
        settings.listenClientURLs = listenClientURLs.map(\.description)
        settings.advertiseClientURLs = advertiseClientURLs.map(\.description)
        settings.listenPeerURLs = listenPeerURLs.map(\.description)
        settings.initialAdvertisePeerURLs = initialAdvertisePeerURLs.map(\.description)
        settings.listenMetricsURLs = listenMetricsURLs.map(\.description)
        settings.clientCertAuth = client.asksForCertificates
        settings.clientTLS = try clientTLS()
        settings.peerTLS = try peerTLS()
        settings.acceptsClient = clientNames.rule
        settings.acceptsPeer = peerNames.rule
        return settings
    }
}
