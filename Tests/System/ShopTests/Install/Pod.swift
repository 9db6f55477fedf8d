import ApusChannels
import ApusDeployment
import ApusPrimitives
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import TestSupport
import Testing

@testable import shop

/// A container as a kubelet runs it: with its own network, volumes and user, on a read-only root, restarted and probed.
final class Pod: Sendable {
    let name: String
    let address: String
    let workload: Workload
    private let sandbox: Namespace
    private let launcher: [String]
    private let kubelet: LocalSupervisor
    private let supervisor: ServiceGroup
    private let state = Locked(
        (readySince: ContinuousClock.Instant?.none, isTerminating: false, hasEnded: false, restarts: 0))

    /// - Parameters:
    ///   - image: the directory of the programs.
    ///   - disk: holds the logs, a directory for each secret, and the volumes by the name of their pod.
    ///   - secrets: by `name/key`.
    init(
        _ name: String, of workload: Workload, at address: String, image: String, disk: String,
        secrets: [String: String]
    ) async throws {
        (self.name, self.workload, self.address, sandbox) = (name, workload, address, try await Namespace(.net, .mount))
        let link = "pod\(sandbox.process)"
        try await ForeignProgram([
            "sh", "-ec",
            "ip link add \(link) type veth peer name eth0 netns \(sandbox.process); ip link set \(link) master pods up",
        ]).run()
        try await sandbox.run("ip addr add \(address)/24 dev eth0; ip link set eth0 up; ip link set lo up")
        try await sandbox.run(Self.mounts(of: workload, pod: name, image: image, disk: disk))
        let fields = secrets.merging(["metadata.name": name, "status.podIP": address]) { $1 }
        let variables = workload.environment.map { "\($0)=\(fields[String($1.dropFirst(2).dropLast())] ?? $1)" }
        let user = ["setpriv", "--reuid=\(workload.user)", "--regid=\(workload.user)", "--clear-groups"]
        launcher = sandbox.entrance + user + ["env", "-i", "PATH=/run/image:/usr/bin:/bin"] + variables
        // A container that ends during its preStop hook is not started again.
        let command = ["sh", "-c", #"[ -e /run/terminating ] || exec "$@""#, "sh"] + workload.command
        let process = ProcessPlan(ProcessCommand("/usr/bin/env", launcher + command, environment: [:]))
        var container = ServicePlan("container") { _ in process }
        // The grace period is long enough that `terminate` times out first.
        container.grace = .seconds(2 * workload.graceSeconds)
        kubelet = try LocalSupervisor([container], folder: "\(disk)/\(name).kubelet")
        supervisor = ServiceGroup(services: [kubelet], logger: Logger(label: name))
    }

    private static func mounts(of workload: Workload, pod: String, image: String, disk: String) throws -> String {
        var lines = [
            "mount -t tmpfs none /run", "mount -m --bind '\(image)' /run/image",
            "mount -t tmpfs -o mode=755 none /var/lib",
        ]
        for mount in workload.mounts {
            let volume = "\(disk)/\(mount.secret ?? "\(pod)/\(mount.name)")"
            try FileManager.default.createDirectory(atPath: volume, withIntermediateDirectories: true)
            for (name, text) in mount.files {
                try text.write(toFile: "\(volume)/\(name)", atomically: true, encoding: .utf8)
            }
            lines += [
                "chown -R \(workload.user) \(volume)",
                "mount -m --bind -o \(mount.readOnly == true ? "ro" : "rw") \(volume) \(mount.mountPath)",
            ]
        }
        return (lines + ["mount -o remount,bind,ro /"]).joined(separator: "\n")
    }

    /// Whether the pod has been ready for the `minReadySeconds` that a rollout requires.
    var isAvailable: Bool {
        state.withLock { $0.readySince.map { .now - $0 >= .seconds(workload.minReadySeconds) } ?? false }
    }

    var hasStarted: Bool { container.map { $0.process != nil || $0.restarts > 0 } ?? true }

    var log: String { (try? String(contentsOfFile: kubelet.log(of: "container-1"), encoding: .utf8)) ?? "" }

    private var container: DeployedInstance? { kubelet.services()[0].instances.first }

    /// The number of times that the container exited by itself before the pod was terminated.
    var restarts: Int { max(container?.restarts ?? 0, state.withLock { $0.restarts }) }

    /// Runs the container. Cancelling the task kills it.
    func run() async throws {
        defer { state.withLock { $0.hasEnded = true } }
        async let _ = probe()
        try await supervisor.run()
    }

    /// Runs a command in the container, as `kubectl exec` does.
    func execute(_ command: [String]) async throws { try await ForeignProgram(launcher + command).run() }

    /// - Throws: `NeverHeld` where Kubernetes would have killed it.
    func terminate() async throws {
        let began = ContinuousClock.now
        state.withLock { $0.isTerminating = true }
        try await sandbox.run("touch /run/terminating")
        if let hook = workload.preStop { try await execute(hook) }
        let restarts = restarts
        state.withLock { $0.restarts = restarts }
        await supervisor.triggerGracefulShutdown()
        try await eventually(within: .seconds(workload.graceSeconds) - (.now - began)) {
            state.withLock { $0.hasEnded }
        }
    }

    /// Simulates a power failure of the node: peers get no notification, not even a TCP reset.
    func unplug() async throws {
        state.withLock { $0.isTerminating = true }
        try await sandbox.run("ip link set eth0 down")
    }

    private func probe() async throws {
        try await watch(workload.startupProbe, isFatal: true) { $0 > 0 }
        async let _ = watch(workload.livenessProbe, isFatal: true) { _ in true }
        try await watch(workload.readinessProbe, isFatal: false) { failures in
            state.withLock { $0.readySince = failures == 0 ? $0.readySince ?? .now : nil }
            return true
        }
    }

    private func watch(_ probe: Workload.Probe, isFatal: Bool, while goesOn: (_ failures: Int) -> Bool) async throws {
        let period = Ticker(every: .seconds(probe.periodSeconds))
        defer { period.stop() }
        var failures = 0
        repeat {
            _ = try await period.ticks.receive()
            let request = HTTPClientRequest(url: "http://\(address):\(probe.port)\(probe.path)")
            let response = try? await HTTPClient.shared.execute(request, timeout: .seconds(probe.timeoutSeconds))
            failures = response?.status == .ok || state.withLock { $0.isTerminating } ? 0 : failures + 1
            try #require(!isFatal || failures < probe.failureThreshold, "\(name) would be killed for \(probe.path)")
        } while goesOn(failures)
    }
}
