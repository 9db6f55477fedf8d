import ApusEdge
import EdgeSimulation
import Foundation
import TestSupport

/// The processes of the control plane and of two centers.
final class SimulatedCloud {
    let keys = EdgeCredential.newFleet()
    let addresses: [String]
    private let options: EdgeFleet
    private let program: String
    private let folder: TemporaryDirectory
    private let endpoints: String
    private let spareAddress: String
    private(set) var members: [BackgroundProgram] = []
    private(set) var centers: [BackgroundProgram] = []

    init(_ options: EdgeFleet, program: String, folder: TemporaryDirectory) async throws {
        (self.options, self.program, self.folder) = (options, program, folder)
        let places = try await freePorts(2 * options.members + 3).map { "127.0.0.1:\($0)" }
        let urls = (0..<options.members).map {
            (client: "http://\(places[3 + 2 * $0])", peer: "http://\(places[4 + 2 * $0])")
        }
        (addresses, spareAddress, endpoints) = (
            Array(places[..<2]), places[2], urls.map(\.client).joined(separator: ",")
        )
        let cluster = urls.enumerated().map { "m\($0)=\($1.peer)" }.joined(separator: ",")
        members = try urls.enumerated().map { index, url in
            try BackgroundProgram([
                program, "server", "--name", "m\(index)", "--data-dir", folder.file("m\(index)"),
                "--listen-client-urls", url.client, "--advertise-client-urls", url.client, "--listen-peer-urls",
                url.peer,
                "--initial-advertise-peer-urls", url.peer, "--initial-cluster", cluster,
                "--auto-compaction-retention", "1m",
            ])
        }
        try keys.center.write(to: folder.file("center.key"))
        try await startCenters()
    }

    var fleet: EdgeOperator { get throws { try EdgeOperator(centers: addresses, credential: keys.operator) } }

    var logs: String { centers.map { String($0.output.suffix(2_000)) }.joined(separator: "\n") }

    func startCenters() async throws {
        centers = try addresses.map { try launch(at: $0) }
        for center in centers { try await center.wait(for: "listens at") }
    }

    /// Publishes a model through a rogue center, which has the real center's secret but not its signing key.
    func forge(_ model: EdgeModel, plan: TrialPlan) async throws -> Int {
        let thief = EdgeCredential.newFleet()
        try keys.center.stolen(by: thief.center).write(to: folder.file("thief.key"))
        let center = try launch(at: spareAddress, key: "thief.key")
        try await center.wait(for: "listens at")
        let forger = try EdgeOperator(centers: [spareAddress], credential: keys.operator.stolen(by: thief.operator))
        let version = try await forger.publish(model, plan: plan)
        try await center.end()
        return version
    }

    func stop() async {
        for process in centers + members { _ = try? await process.end(SIGKILL) }
    }

    private func launch(at address: String, key: String = "center.key") throws -> BackgroundProgram {
        try BackgroundProgram([
            program, "edge", "center", "--credential", folder.file(key), "--listen", address, "--endpoints", endpoints,
            "--sync-interval", "\(options.syncMilliseconds)ms",
        ])
    }
}

extension BackgroundProgram {
    var cpuSeconds: Double {
        let fields = proc("stat").split(separator: ")").last?.split(separator: " ") ?? []
        return fields.dropFirst(11).prefix(2).compactMap { Double($0) }.reduce(0, +)
            / Double(sysconf(Int32(_SC_CLK_TCK)))
    }

    /// The peak resident memory.
    var peakMebibytes: Int {
        let line = proc("status").split(separator: "\n").first { $0.hasPrefix("VmHWM") } ?? ""
        return (Int(line.filter(\.isNumber)) ?? 0) / 1024
    }

    private func proc(_ name: String) -> String {
        String(
            decoding: (try? FileHandle(forReadingAtPath: "/proc/\(id)/\(name)")?.readToEnd()) ?? Data(), as: UTF8.self)
    }
}
