import Foundation
import TestSupport
import Testing

/// The samples of version 0.2.0.
extension ReleasedDataTests {
    private static let lease: String = "5e11406d864ed42e"

    @Test func `a control plane of format 3 has its settings, keys, services and mesh`() async throws {
        try await sample.unpack("format-3/control-plane")
        let server = try await ControlPlane(dialectsPort: 25235)
        let ctl = "apus ctl \(server.endpoints)"
        let program = try await start("\(backThen) \(server.command)", until: "dialects http")
        try await checkSettingsServicesAndMesh(of: server)
        try await checkRollback(at: server)
        try await checkContentsOfSnapshot(at: server)
        try await expect("\(ctl) config export exported")
        #expect(
            try Data(contentsOf: URL(filePath: sample.file("exported/vault/default/keystore.jks"))) == Data(0...255))
        try await expect("! \(ctl) config set depot workers 500", "in 1..100")
        try await expect("\(ctl) config show depot", "workers=7")
        try await expect("\(ctl) config schema depot", "workers", "int 1..100")
        try await expect("\(ctl) get ключ/世界 --rev 23", "eins")
        try await expect("\(ctl) get ключ/世界 --rev 24", "zwei")
        try await expect("\(ctl) get after-snapshot", "yes")
        try await program.end(SIGKILL)
    }

    @Test func `a snapshot of format 3 restores the keys, the lease and the settings of its time`() async throws {
        try await sample.unpack("format-3/control-plane")
        let server = try await ControlPlane()
        try await expect("apus ctl snapshot restore control-plane/snapshot.db --data-dir restored")
        let program = try await start(
            "\(backThen) apus server --data-dir restored \(server.listeners)", until: "client http")
        try await checkContentsOfSnapshot(at: server)
        try await expect("apus ctl \(server.endpoints) get after-snapshot -w fields", "\"Count\" : 0")
        try await expect("! apus ctl \(server.endpoints) get ключ/世界 --rev 23", "compacted")
        try await program.end(SIGKILL)
    }

    /// Checks what both the member and its snapshot have.
    private func checkContentsOfSnapshot(at server: ControlPlane) async throws {
        let ctl = "apus ctl \(server.endpoints)"
        try await expect("\(ctl) get ключ/世界", "drei")
        try await expect("\(ctl) lease timetolive \(Self.lease) --keys", "900000s", "[leased]")
        try await expect("\(ctl) config show legacy", "city=Köln")
    }

    @Test func `a broker of format 3 has its messages, and delivers the delayed one a day later`() async throws {
        try await sample.unpack("format-3/broker")
        let address = "127.0.0.1:\(try await freePorts(1)[0])"
        let broker = "\(backThen) apus broker --data-dir broker --listen \(address)"
        let at = "--broker \(address) -w json"
        var program = try await start(broker, until: "listens")
        try await expect(
            "apus ctl topic lag \(at)", #""group":"depot","lag":3,"topic":"parcels""#,
            #""group":"archive","lag":0,"topic":"parcels""#, #""group":"reader","lag":1,"topic":"blobs""#,
            #""group":"later","lag":0,"topic":"reminders""#)
        try await expect(
            "apus ctl topic peek parcels depot \(at)", #""body":"one","headers":{"from":"Zoë"},"id":"p1","key":"42""#,
            #""body":"two","headers":{"from":"Zoë"},"id":"p2","key":"42""#,
            #""body":"drei ü","headers":{"from":"Zoë"},"id":"p3","key":"42""#)
        try await expect("apus ctl topic peek blobs reader \(at)", "b1", "AP/+gA==")
        try await program.end(SIGKILL)

        try sample.advanceClock(by: .seconds(24 * 3600))
        program = try await start(broker, until: "listens")
        try await expect("apus ctl topic lag reminders \(at)", "\"lag\":1")
        try await expect("apus ctl topic peek reminders later \(at)", "r1", "wake up")
        try await program.end(SIGKILL)
    }

    @Test func `a console of format 3 has its telemetry, histogram, alerts and silence`() async throws {
        try await sample.unpack("format-3/console")
        let port = try await freePorts(1)[0]
        let program = try await start(console(on: port), until: "console http")
        try await checkTelemetryAndAlerts(on: port)
        let values: KeyValuePairs<String, String> = [
            #"parcel_weight_grams{job="north/scale"}"#: "1250.5", #"weigh_duration_seconds_bucket{le="0.1"}"#: "1",
            #"weigh_duration_seconds_bucket{le="0.5"}"#: "3", #"weigh_duration_seconds_bucket{le="+Inf"}"#: "6",
            "weigh_duration_seconds_sum": "2.5",
        ]
        for (series, value) in values { try await expect(query(series, on: port), ",\"\(value)\"]") }
        try await program.end(SIGKILL)
    }

    @Test func `a gateway of format 3 has its promoted and its stopped canary`() async throws {
        try await sample.unpack("format-3/gateway")
        let ports = try await freePorts(2)
        // The addresses of the canaries identify their rollouts, so they must stay. No request is sent to them.
        try await expect("sed -i 's/:25240/:\(ports[0])/; s/:25249/:\(ports[1])/' gateway/gateway.yaml")
        let program = try BackgroundProgram(words("exec \(backThen) apus gateway run gateway/gateway.yaml"))
        try await expect(
            "curl -sf http://127.0.0.1:\(ports[1])/traffic",
            "route good\n  canary 127.0.0.1:25242: promoted, 100 % of the requests",
            "route bad\n  canary 127.0.0.1:25243: stopped, 0 % of the requests", "13 of 13 requests failed")
        try await program.end(SIGKILL)
    }
}
