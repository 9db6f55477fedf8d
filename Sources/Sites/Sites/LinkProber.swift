import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import Logging

/// Probes one endpoint on its `ProbeSchedule`, and opens or closes the connection for calls according to the results.
struct DoorProbe: Sendable {
    private struct Line {
        var schedule: ProbeSchedule
        var connections: [Int: LinkConnection] = [:]
    }

    private let link: DoorLink
    private let network: SiteNetwork
    private let line: Locked<Line>

    init(_ link: DoorLink, of network: SiteNetwork) {
        (self.link, self.network) = (link, network)
        line = Locked(Line(schedule: ProbeSchedule(timing: network.settings.timing)))
    }

    func run() async {
        await withDiscardingTaskGroup { group in
            var wasUsable = false
            while !Task.isCancelled {
                // During a failure drill, only local endpoints are probed, to learn when the drill ends.
                if network.drill == .fail, link.door.site != network.local {
                    await closeAll()
                } else {
                    for (number, connection) in await due() { group.addTask { await probe(connection, number) } }
                    wasUsable = await tendCalls(wasUsable: wasUsable)
                }
                try? await network.time.sleep(for: network.settings.timing.interval)
            }
            await closeAll()
        }
    }

    /// Advances the schedule, and returns the connections to probe now.
    private func due() async -> [(Int, LinkConnection)] {
        let latency = network.state.withLock { $0.health.latency(of: link.door) }
        var due: [(Int, LinkConnection)] = []
        for action in line.withLock({ $0.schedule.tick(at: network.time.now(), latency: latency) }) {
            switch action {
            case .close(let number): await line.withLock { $0.connections.removeValue(forKey: number) }?.close()
            case .probe(let number):
                let connection = line.withLock { $0.connections[number] } ?? link.connect()
                line.withLock { $0.connections[number] = connection }
                due.append((number, connection))
            }
        }
        return due
    }

    /// Closes the connection for calls when the endpoint goes silent, which fails those calls. It closes early if
    /// another endpoint of the site is responsive, or else once this one is unreachable. Returns whether it is usable.
    private func tendCalls(wasUsable: Bool) async -> Bool {
        let siblings = network.links.map(\.door).filter { $0.site == link.door.site }
        let (isPrompt, isUsable) = network.state.withLock { state in
            let (health, now) = (state.health, network.time.now())
            let isPrompt = health.isPrompt(link.door, at: now)
            let isBest = health.reaches(link.door, at: now) && !siblings.contains { health.isPrompt($0, at: now) }
            return (isPrompt && state.failures[link.door] == nil, isPrompt || isBest)
        }
        if wasUsable, !isUsable { await link.close() }
        if isPrompt, link.door.site != network.local { link.prepare() }
        return isUsable
    }

    private func probe(_ connection: LinkConnection, _ number: Int) async {
        do {
            try await connection.opened()
            let (asked, clock) = (network.time.now(), network.microseconds)
            let request = DoorMethods.Probe(from: network.local, hasChange: network.activity.hasOwnChange)
            let pulse = try await connection.call(DoorMethods.probe, request)
            let now = network.time.now()
            line.withLock { $0.schedule.answered(connection: number, at: now) }
            let offset = Duration.microseconds(pulse.microseconds &- clock) - (now - asked) / 2
            let endsSilence = network.state.withLock { state in
                let wasSilent = state.health.latency(of: link.door) != nil && !state.health.isPrompt(link.door, at: now)
                state.health.answered(by: link.door, with: pulse.records, clockOffset: offset, asked: asked, at: now)
                state.failures[link.door] = nil
                if link.door.site == network.local, asked > state.drillAsked {
                    (state.drill, state.drillAsked) = (pulse.drill, asked)
                }
                return wasSilent
            }
            if endsSilence || pulse.hasChange != false { network.activity.wake() }
            // A new connection succeeded before the old ones did, so TCP is still backing off on them. The same is
            // true of the connection for calls, so replace it.
            if endsSilence, connection.answers == 1 { link.renew() }
        } catch {
            let isCurrent = line.withLock { state in
                state.schedule.failed(connection: number)
                return state.connections.removeValue(forKey: number) != nil
            }
            await connection.close()
            if isCurrent, !Task.isCancelled { note(failure: (error as? Problem)?.detail ?? "\(error)") }
        }
    }

    private func note(failure: String) {
        let before = network.state.withLock { $0.failures.updateValue(failure, forKey: link.door) }
        guard before != failure else { return }
        network.logger.notice("a probe of the site \(link.door.site) failed", metadata: ["reason": "\(failure)"])
    }

    private func closeAll() async {
        let fresh = Line(schedule: ProbeSchedule(timing: network.settings.timing))
        for connection in line.withLock({ exchange(&$0, with: fresh) }).connections.values { await connection.close() }
        await link.close()
    }
}
