import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import Logging

/// Sends health probes to one site endpoint. Based on the results, it also opens or closes the `EndpointLink`, which is
/// a separate connection that carries RPC calls to the same endpoint.
struct LinkProber: Sendable {
    private struct State {
        var schedule: ProbeSchedule
        var connections: [Int: LinkConnection] = [:]
    }

    private let link: EndpointLink
    private let network: SiteNetwork
    private let state: Locked<State>

    init(_ link: EndpointLink, of network: SiteNetwork) {
        (self.link, self.network) = (link, network)
        state = Locked(State(schedule: ProbeSchedule(timing: network.settings.timing)))
    }

    func run() async {
        await withDiscardingTaskGroup { group in
            var wasUsable = false
            while !Task.isCancelled {
                // In a `.fail` drill, the local site simulates an outage, so it must not probe other sites. It still
                // probes its own endpoints, because their responses report when the drill has ended.
                if network.drill == .fail, link.endpoint.site != network.local {
                    await closeAll()
                } else {
                    for (number, connection) in await due() { group.addTask { await probe(connection, number) } }
                    wasUsable = await updateCallConnection(wasUsable: wasUsable)
                }
                try? await network.time.sleep(for: network.settings.timing.interval)
            }
            await closeAll()
        }
    }

    private func due() async -> [(Int, LinkConnection)] {
        let latency = network.state.withLock { $0.health.latency(of: link.endpoint) }
        var due: [(Int, LinkConnection)] = []
        for action in state.withLock({ $0.schedule.tick(at: network.time.now(), latency: latency) }) {
            switch action {
            case .close(let number): await state.withLock { $0.connections.removeValue(forKey: number) }?.close()
            case .probe(let number):
                let connection = state.withLock { $0.connections[number] } ?? link.connect()
                state.withLock { $0.connections[number] = connection }
                due.append((number, connection))
            }
        }
        return due
    }

    /// Returns whether the endpoint is usable for calls. Closes `link` if the endpoint has just become unusable.
    ///
    /// An endpoint is usable if it responds to probes on time. If no endpoint of a site responds on time, every
    /// reachable endpoint of that site counts as usable.
    private func updateCallConnection(wasUsable: Bool) async -> Bool {
        let siblings = network.links.map(\.endpoint).filter { $0.site == link.endpoint.site }
        let (isPrompt, isUsable) = network.state.withLock { state in
            let (health, now) = (state.health, network.time.now())
            let isPrompt = health.isPrompt(link.endpoint, at: now)
            let isBest = health.reaches(link.endpoint, at: now) && !siblings.contains { health.isPrompt($0, at: now) }
            return (isPrompt && state.failures[link.endpoint] == nil, isPrompt || isBest)
        }
        if wasUsable, !isUsable { await link.close() }
        if isPrompt, link.endpoint.site != network.local { link.prepare() }
        return isUsable
    }

    private func probe(_ connection: LinkConnection, _ number: Int) async {
        do {
            try await connection.opened()
            let (id, asked, clock) = (link.endpoint, network.time.now(), network.microseconds)
            let request = EndpointMethods.Probe(from: network.local, hasChange: network.activity.hasOwnChange)
            let pulse = try await connection.call(EndpointMethods.probe, request)
            let now = network.time.now()
            state.withLock { $0.schedule.answered(connection: number, at: now) }
            let offset = Duration.microseconds(pulse.microseconds &- clock) - (now - asked) / 2
            let endsSilence = network.state.withLock { state in
                let wasSilent = state.health.latency(of: id) != nil && !state.health.isPrompt(id, at: now)
                state.health.answered(by: id, with: pulse.records, clockOffset: offset, asked: asked, at: now)
                state.failures[id] = nil
                if id.site == network.local, asked > state.ignoresDrillsUntil {
                    (state.drill, state.ignoresDrillsUntil) = (pulse.drill, asked)
                }
                return wasSilent
            }
            if endsSilence || pulse.hasChange { network.activity.wake() }
            // The endpoint had stopped responding, and has now responded on a new connection. The older connection that
            // `link` uses for calls is probably still stalled by TCP's retransmission backoff, so replace it.
            if endsSilence, connection.responses == 1 { link.renew() }
        } catch {
            let isCurrent = state.withLock { state in
                state.schedule.failed(connection: number)
                return state.connections.removeValue(forKey: number) != nil
            }
            await connection.close()
            if isCurrent, !Task.isCancelled { note(failure: (error as? Problem)?.detail ?? ErrorText.describe(error)) }
        }
    }

    private func note(failure: String) {
        let before = network.state.withLock { $0.failures.updateValue(failure, forKey: link.endpoint) }
        guard before != failure else { return }
        network.logger.notice("a probe of the site \(link.endpoint.site) failed", metadata: ["reason": "\(failure)"])
    }

    private func closeAll() async {
        let fresh = State(schedule: ProbeSchedule(timing: network.settings.timing))
        for connection in state.withLock({ exchange(&$0, with: fresh) }).connections.values { await connection.close() }
        await link.close()
    }
}
