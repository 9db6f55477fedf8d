import ApusPrimitives
import Foundation

extension LocalSupervisor: Deployment {
    /// `waitUntilReady` fails once an instance that is not ready has exited this many times.
    private static let maxEnds = 3

    package func services() -> [DeployedService] {
        let (services, children) = state.withLock { ($0.machine.view, $0.children) }
        return services.map { service in
            var service = service
            service.previousRevision = history.revision(of: service.name, before: service.revision)
            for (index, instance) in service.instances.enumerated() {
                guard let child = children[instance.name] else { continue }
                service.instances[index].address = child.plan.address()
                if instance.state == .ready, child.process.isPaused { service.instances[index].state = .unready }
            }
            return service
        }
    }

    package func scale(_ service: String, to replicas: Int) throws {
        try change { try $0.scale(service, to: replicas) }
    }

    package func stop(_ service: String) throws { try change { try $0.stop(service) } }

    package func start(_ service: String) throws { try change { try $0.start(service) } }

    package func restart(service: String) throws { try change { try $0.restart(service: service) } }

    package func restart(instance: String, force: Bool) throws {
        try change { try $0.restart(instance: instance, force: force) }
    }

    package func rollBack(_ service: String, from current: String, to revision: String) async throws {
        guard try await self.service(service).revision != revision else { return }
        try await history.restore(revision, of: service)
        try change { try $0.rollBack(service, from: current, to: revision) }
    }

    /// Waits until every instance has been ready.
    ///
    /// - Returns: the instances at that moment.
    /// - Throws: `.failed` with the last log line of an instance that exits three times; `.timedOut`;
    ///   `CancellationError`.
    @discardableResult
    package func waitUntilReady(within limit: Duration) async throws -> [DeployedInstance] {
        let end = ContinuousClock.now + limit
        while true {
            let instances = services().flatMap(\.instances)
            let missing = instances.filter { ![.ready, .unready].contains($0.state) }
            if missing.isEmpty {
                state.withLock { $0.isOpen = true }
                return instances
            }
            if let broken = missing.first(where: { $0.restarts >= Self.maxEnds }), let how = broken.lastEnd {
                let words = lastLogLine(of: broken.name)
                throw DeploymentError(.failed, "\(broken.name) \(how)" + (words.map { " repeatedly: \($0)" } ?? ""))
            }
            guard ContinuousClock.now < end else {
                let names = missing.map(\.name).joined(separator: ", ")
                throw DeploymentError(.timedOut, "not ready after \(limit.text): \(names); their logs are in \(logs)")
            }
            try await Task.sleep(for: Self.tick / 2)
        }
    }

    /// Returns the last line of the instance's log, or nil if it never ran.
    private func lastLogLine(of instance: String) -> String? {
        FileManager.default.contents(atPath: log(of: instance)).map { bytes in
            let lines = String(decoding: bytes.suffix(4096), as: UTF8.self).split(whereSeparator: \.isNewline)
            return lines.last.map { String($0.prefix(1000)) } ?? "its log is empty"
        }
    }
}
