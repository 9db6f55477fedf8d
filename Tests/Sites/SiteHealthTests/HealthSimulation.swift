import ApusPrimitives
import ApusSiteHealth
import HeapModule

/// Processes that probe each other over a model of TCP: in order, with retransmissions that back off. Times are in seconds.
final class HealthSimulation {
    struct Process {
        var site: Int
        /// The index of the process's endpoint; nil for a process that only observes.
        var endpointIndex: Int? = 0
        var dead: [Range<Double>] = []
        var state = SiteEndpointState(isReady: true)
    }

    /// A one-way partition: the connections that one site opens to another deliver nothing.
    struct Cut {
        var from, to: Int
        var time: Range<Double>
    }

    struct Seen: Equatable {
        var conditions: [SiteCondition]
        var hasMajority: Bool
    }

    private struct Event: Comparable {
        let time: Double
        let number: Int
        let work: () -> Void

        static func == (left: Self, right: Self) -> Bool { left.number == right.number }
        static func < (left: Self, right: Self) -> Bool { (left.time, left.number) < (right.time, right.number) }
    }

    private final class Connection {
        let opened: Double
        /// The arrival time of the last segment in each direction.
        var arrivals = [0.0, 0.0]
        var isClosed = false

        init(at time: Double) { opened = time }
    }

    /// The state of a process from one start until it dies.
    private final class Life {
        var health: SiteHealth
        var schedules: [Int: ProbeSchedule] = [:]
        var connections: [[Int]: Connection] = [:]
        let born: Double
        let origin: Int64

        init(_ health: SiteHealth, born: Double, origin: Int64) {
            (self.health, self.born, self.origin) = (health, born, origin)
        }

        func clock(_ time: Double) -> MonotonicTime { MonotonicTime(nanoseconds: origin + Int64(time * 1e9)) }
    }

    var processes: [Process]
    var cuts: [Cut] = []
    var (delay, loss) = (0.005, 0.0)
    private(set) var mostConnections = 0
    private let siteCount: Int
    private var random: SeededRandom
    private var events = Heap<Event>()
    private var (now, scheduled) = (0.0, 0)
    private var lives: [Int: Life] = [:]
    private var traces: [Int: [(time: Double, seen: Seen)]] = [:]

    init(sites: Int, seed: UInt64, slow: Bool = false) {
        (siteCount, random, processes) = (sites, SeededRandom(seed: seed), (0..<sites).map { Process(site: $0) })
        if slow { (delay, loss) = (0.3, 0.05) }
    }

    func cut(_ one: Int, _ other: Int, _ time: Range<Double>) {
        cuts += [Cut(from: one, to: other, time: time), Cut(from: other, to: one, time: time)]
    }

    func isolate(_ sites: Int..., during time: Range<Double>) {
        for site in sites { for other in 0..<siteCount where !sites.contains(other) { cut(site, other, time) } }
    }

    func run(until end: Double) {
        for process in processes.indices { at(.random(in: 0..<0.25, using: &random)) { self.tick(process) } }
        while let event = events.popMin(), event.time <= end {
            now = event.time
            event.work()
        }
        events = Heap()
    }

    /// All that a process has seen within a time, without repeats.
    func seen(by process: Int, _ time: Range<Double>) -> [Seen] {
        let trace = traces[process] ?? []
        return (trace.filter { $0.time <= time.lowerBound }.suffix(1) + trace.filter { time.contains($0.time) }).map(
            \.seen)
    }

    func view(of process: Int) -> SiteView? { lives[process]?.health.view }

    private func at(_ time: Double, _ work: @escaping () -> Void) {
        scheduled += 1
        events.insert(Event(time: time, number: scheduled, work: work))
    }

    private func endpointID(_ process: Int) -> SiteEndpointID? {
        processes[process].endpointIndex.map { SiteEndpointID(site: "s\(processes[process].site)", index: $0) }
    }

    private func life(_ process: Int) -> Life? {
        if processes[process].dead.contains(where: { $0.contains(now) }) { lives[process] = nil }
        return lives[process]
    }

    private func tick(_ process: Int) {
        at(now + 0.25) { self.tick(process) }
        guard !processes[process].dead.contains(where: { $0.contains(now) }) else { return lives[process] = nil }
        let life = lives[process] ?? start(process)
        life.health.tick(at: life.clock(now))
        let seen = Seen(conditions: life.health.view.sites.map(\.condition), hasMajority: life.health.view.hasMajority)
        if traces[process]?.last?.seen != seen { traces[process, default: []].append((now, seen)) }
        for target in processes.indices where target != process {
            guard let endpoint = endpointID(target) else { continue }
            let latency = life.health.latency(of: endpoint)
            for action in life.schedules[target, default: ProbeSchedule()].tick(at: life.clock(now), latency: latency) {
                switch action {
                case .close(let number): life.connections.removeValue(forKey: [target, number])?.isClosed = true
                case .probe(let number): probe(from: process, life, to: target, number)
                }
            }
            mostConnections = max(mostConnections, life.connections.keys.count { $0[0] == target })
        }
    }

    /// No two monotonic clocks have the same origin.
    private func start(_ process: Int) -> Life {
        let origin = Int64.random(in: -1 << 50...1 << 50, using: &random)
        let time = MonotonicTime(nanoseconds: origin + Int64(now * 1e9))
        let sites = (0..<siteCount).map { site in
            ("s\(site)", processes.count { $0.site == site && $0.endpointIndex != nil })
        }
        let life = Life(
            SiteHealth(sites: sites, local: "s\(processes[process].site)", at: time), born: now, origin: origin)
        if let endpoint = endpointID(process) {
            life.health.announce(processes[process].state, endpoint: endpoint, at: time)
        }
        lives[process] = life
        return life
    }

    private func probe(from process: Int, _ life: Life, to target: Int, _ number: Int) {
        let connection = life.connections[[target, number]] ?? Connection(at: now)
        let isNew = life.connections.updateValue(connection, forKey: [target, number]) == nil
        // TCP's handshake, the greeting of frames and the keys come before the first probe.
        exchange(isNew ? 4 : 1, on: connection, from: process, life, to: target, number)
    }

    private func exchange(
        _ rounds: Int, on connection: Connection, from process: Int, _ life: Life, to target: Int, _ number: Int
    ) {
        let (asked, ends) = (now, (processes[process].site, processes[target].site))
        at(arrival(on: connection, 0, ends)) { [self] in
            let other = self.life(target).flatMap { $0.born <= connection.opened + delay ? $0 : nil }
            let records = rounds == 1 ? other.map { $0.health.records(at: $0.clock(now)) } : nil
            // The time of day of each site is an hour ahead of that of the one before.
            let clock = now + 3600 * Double(ends.1 - ends.0)
            at(arrival(on: connection, 1, ends)) { [self] in
                guard !connection.isClosed, self.life(process) === life, let endpoint = endpointID(target) else {
                    return
                }
                guard other != nil else {
                    life.connections.removeValue(forKey: [target, number])?.isClosed = true
                    life.schedules[target]?.failed(connection: number)
                    return
                }
                guard let records else {
                    return exchange(rounds - 1, on: connection, from: process, life, to: target, number)
                }
                life.schedules[target]?.answered(connection: number, at: life.clock(now))
                life.health.answered(
                    by: endpoint, with: records, clockOffset: .seconds(clock - (asked + now) / 2),
                    asked: life.clock(asked),
                    at: life.clock(now))
            }
        }
    }

    /// Returns a segment's arrival time. The model has no fast retransmission, so it is worse than Linux.
    private func arrival(on connection: Connection, _ direction: Int, _ ends: (Int, Int)) -> Double {
        guard ends.0 != ends.1 else { return now + 0.001 }
        var (time, timeout) = (now, 0.2 + 2.6 * delay)
        while cuts.contains(where: { ($0.from, $0.to) == ends && $0.time.contains(time) })
            || .random(in: 0..<1, using: &random) < loss
        {
            (time, timeout) = (time + timeout, timeout * 2)
        }
        connection.arrivals[direction] = max(connection.arrivals[direction], time + delay)
        return connection.arrivals[direction]
    }
}
