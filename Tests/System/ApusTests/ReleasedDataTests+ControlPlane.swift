import ApusDeployment
import Foundation
import TestSupport

extension ReleasedDataTests {
    /// The commands for the control plane of a sample of format 2 or 3.
    struct ControlPlane {
        let dialectsPort: Int
        private let clientPort: Int

        /// - Parameter dialectsPort: the port of the sample's Nacos instance, so that the server probes only itself. A
        ///   server without compatibility APIs needs no port.
        init(dialectsPort: Int = 0) async throws {
            self.dialectsPort = dialectsPort
            clientPort = try await freePorts(1)[0]
            // The programs of other tests choose their ports from a range that includes this one.
            LoopbackPorts.reserve([dialectsPort])
            try await eventually(within: .seconds(180)) { LoopbackPorts.bindError(dialectsPort) == nil }
        }

        var command: String {
            "apus server --name a --data-dir control-plane/apus-data --dialects \(dialectsPort) --log-level error "
                + "--config-key-file control-plane/config.key \(listeners)"
        }

        var listeners: String {
            "--listen-client-urls http://127.0.0.1:\(clientPort) --advertise-client-urls http://127.0.0.1:\(clientPort) "
                + "--listen-peer-urls http://127.0.0.1:0"
        }

        var endpoints: String { "--endpoints 127.0.0.1:\(clientPort)" }
    }

    /// Checks the contents that the samples of formats 2 and 3 have in common.
    func checkSettingsServicesAndMesh(of server: ControlPlane) async throws {
        let at = server.endpoints
        let token = "$(cat control-plane/apus-data/registry-token)"
        let web = "curl -sf -u test:\(token) -H accessToken:\(token) http://127.0.0.1:\(server.dialectsPort)"
        try await expect("apus ctl config show order \(at)", "db.pool=8", "db.name=Zoë", "limit=200")
        try await expect("apus ctl config show order --tag canary \(at)", "db.pool=16")
        try await expect("apus ctl config history order/db.yml \(at)", "pool 4", "pool 8", "pool 16")
        try await expect(
            "apus ctl config get order/login.properties --key-file control-plane/config.key \(at)", "swordfish")
        try await expect(
            "apus ctl config show till --namespace shop --token $(cat control-plane/ci.token) \(at)", "mode=safe")
        try await expect("\(web)/v1/catalog/service/billing", "billing-1", "26601", "blue")
        try await expect("\(web)/v1/kv/app/greeting", Data("grüß dich".utf8).base64EncodedString(), "42")
        try await expect(
            "\(web)/nacos/v1/ns/instance/list?serviceName=stock", "\"port\":\(server.dialectsPort)", "\"weight\":2",
            "oslo")
        try await expect("\(web)/nacos/v1/cs/configs?dataId=application.yml\\&group=stock", "limit: 100")
        try await expect("apus mesh roots \(at)", "sample.test", "65534", "ns/shop/sa/order")
        try await expect("apus mesh roots --pem \(at) | cmp - control-plane/roots.pem")
        try await expect("apus mesh get \(at)", "AuthorizationPolicy", "payment")
        let mesh = "--dir control-plane/apus-mesh \(at)"
        try await expect("\(backThen) apus mesh rotate intermediate \(mesh)")
        try await start("\(backThen) apus mesh authority --listen 127.0.0.1:0 \(mesh)", until: "authority 127").end()
    }

    func checkRollback(at server: ControlPlane) async throws {
        try await expect("apus ctl config abort order/db.yml \(server.endpoints)")
        try await expect("apus ctl config rollback order/db.yml 1 \(server.endpoints)")
        try await expect("apus ctl config show order \(server.endpoints)", "db.pool=4")
    }
}
