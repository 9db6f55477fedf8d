import ApusPrimitives
import Testing

@Suite struct ServiceLinksTests {
    /// What a pod sees in a namespace with the services `shop` (ports `web` and `admin`) and `apus-registry`.
    static let links = [
        "SHOP_SERVICE_HOST": "10.96.0.12", "SHOP_SERVICE_PORT": "8080", "SHOP_SERVICE_PORT_WEB": "8080",
        "SHOP_SERVICE_PORT_ADMIN": "9090", "SHOP_PORT": "tcp://10.96.0.12:8080",
        "SHOP_PORT_8080_TCP": "tcp://10.96.0.12:8080", "SHOP_PORT_8080_TCP_PROTO": "tcp",
        "SHOP_PORT_8080_TCP_PORT": "8080", "SHOP_PORT_8080_TCP_ADDR": "10.96.0.12",
        "APUS_REGISTRY_SERVICE_HOST": "fd00::1", "APUS_REGISTRY_SERVICE_PORT": "53",
        "APUS_REGISTRY_PORT": "udp://[fd00::1]:53", "APUS_REGISTRY_PORT_53_UDP": "udp://[fd00::1]:53",
        "APUS_REGISTRY_PORT_53_UDP_ADDR": "fd00::1",
    ]
    static let settings = [
        "SHOP_DATA": "/data", "APUS_PORT": "8080", "PATH": "/bin", "SHOP_PORTS": "1-2", "APUS_SERVICE_PORT": "1",
    ]

    @Test func linksAreRemovedAndSettingsStay() {
        #expect(ServiceLinks.removed(from: Self.links.merging(Self.settings) { $1 }) == Self.settings)
    }

    @Test func dockersLinkVariablesAreRemoved() {
        let link = [
            "ETCD_PORT": "tcp://172.17.0.5:2379", "ETCD_PORT_2379_TCP": "tcp://172.17.0.5:2379",
            "ETCD_NAME": "/web/etcd", "ETCD_ENV_ETCD_VERSION": "3.5.1",
        ]
        let own = ["ETCD_DATA_DIR": "/data", "SHOP_ENV_A": "1", "SHOP_NAME": "/a"]
        #expect(ServiceLinks.removed(from: link.merging(own) { $1 }) == own)
        #expect(ServiceLinks.removed(from: ["ETCD_PORT": "tcp://a:1", "ETCD_NAME": "one"]) == ["ETCD_NAME": "one"])
    }

    @Test func aLinkAloneIsOne() {
        #expect(ServiceLinks.removed(from: ["SHOP_PORT": "tcp://10.96.0.12:8080", "A": "b"]) == ["A": "b"])
    }
}
