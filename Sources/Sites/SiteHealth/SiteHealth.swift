public import ApusPrimitives

/// What one process knows of all sites, and the view that follows from it.
///
/// Each door answers a probe with the latest sign of life that it has of every door, so signs travel around a broken link. A site
/// is down when a majority has reported since it fell silent, and none of them has heard it.
public struct SiteHealth: Sendable {
    struct Sign: Sendable {
        var state: DoorState
        var hasMajority: Bool
        /// Never later than the truth, so that a sign does not get younger by going round.
        var time: MonotonicTime
    }

    /// As of the last `tick`.
    public internal(set) var view: SiteView
    let doors: [[DoorID]]
    /// The position of this process's site.
    let local: Int?
    let timing: SiteTiming
    var started: MonotonicTime
    var signs: [DoorID: Sign] = [:]
    var trips: [DoorID: RoundTrips] = [:]
    /// The doors of this process.
    var own: [DoorID: DoorState] = [:]
    /// The latest sign of this site that another site is known to have.
    var echo: MonotonicTime
    var majority = FlapDamper()
    var dampers: [FlapDamper]

    /// - Parameters:
    ///   - sites: each with the number of its doors.
    ///   - local: the site of this process; nil for one that belongs to none.
    public init(
        sites: [(name: String, doors: Int)], local: String?, timing: SiteTiming = SiteTiming(), at now: MonotonicTime
    ) {
        doors = sites.map { site in (0..<site.doors).map { DoorID(site: site.name, index: $0) } }
        self.local = sites.firstIndex { $0.name == local }
        (self.timing, started, echo) = (timing, now, now)
        dampers = sites.map { _ in FlapDamper() }
        view = SiteView(sites: sites.map { SiteStatus(name: $0.name) })
    }

    /// The probes begin later than this was made: silence counts from now.
    public mutating func start(at now: MonotonicTime) { (started, echo) = (now, max(echo, now)) }

    /// Sets what a door of this process says from now on; nil when it has closed.
    public mutating func announce(_ state: DoorState?, door: DoorID, at now: MonotonicTime) {
        // The others need a moment to hear a door that has just opened.
        if own.isEmpty { echo = max(echo, now) }
        own[door] = state
    }

    /// Takes the answer to a probe. Records of doors that this process does not know are ignored.
    ///
    /// - Parameter clockOffset: how far the door's time of day is ahead, as this probe measured it.
    public mutating func answered(
        by door: DoorID, with records: [DoorRecord], clockOffset: Duration, asked: MonotonicTime, at now: MonotonicTime
    ) {
        trips[door, default: RoundTrips()].add(asked: asked, answered: now, clockOffset: clockOffset)
        for record in records {
            guard let site = doors.firstIndex(where: { $0.contains(record.door) }) else { continue }
            let time = asked - .milliseconds(record.ageMilliseconds)
            if site == local, door.site != record.door.site { echo = max(echo, time) }
            guard signs[record.door].map({ time > $0.time }) ?? true else { continue }
            signs[record.door] = Sign(state: record.state, hasMajority: record.hasMajority, time: time)
        }
    }

    /// What a door of this process answers to a probe.
    public func records(at now: MonotonicTime) -> [DoorRecord] {
        doors.joined().compactMap { door in
            guard let sign = signs[door] else { return nil }
            let age = own[door] == nil ? ((now - sign.time).nanoseconds + 999_999) / 1_000_000 : 0
            guard let age = UInt32(exactly: age) else { return nil }
            return DoorRecord(door: door, state: sign.state, hasMajority: sign.hasMajority, ageMilliseconds: age)
        }
    }

    /// The smoothed round trip to a door; nil if it has never answered.
    public func latency(of door: DoorID) -> Duration? { trips[door]?.latency }

    /// Whether a door has answered this process recently enough to count as reachable.
    public func reaches(_ door: DoorID, at now: MonotonicTime) -> Bool {
        trips[door].map { now - $0.heard <= timing.silence + slack(for: $0.latency) } ?? false
    }

    /// Whether a door's answers arrive at their usual pace.
    public func isPrompt(_ door: DoorID, at now: MonotonicTime) -> Bool {
        trips[door].map { now - $0.heard <= timing.patience(latency: $0.latency) + $0.latency } ?? false
    }

    func slack(for latency: Duration) -> Duration { min(latency * 2, timing.silence / 4) }
}
