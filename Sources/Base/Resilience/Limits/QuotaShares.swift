public import ApusPrimitives

/// One instance's share of a rate limit that applies to all instances of a service together.
///
/// A shared store records the shares. To keep their sum within the limit, an instance may take only unassigned quota,
/// and must wait for the store to confirm the increase. A decrease takes effect immediately. While the store is
/// unavailable, the instances split the limit evenly.
///
/// This type computes the share and enforces it locally. `SharedQuota` reads and writes the store. Shares and demands
/// are in thousandths of a permit per period, so that even one permit can be split among instances.
public struct QuotaShares: Sendable {
    /// One instance's entry in the shared store: its granted part of the rate limit, and how much it asks for.
    public struct Member: Hashable, Sendable {
        /// The instance's ID. Members are sorted by it, so that every instance sees them in the same order.
        public var id: String
        public var share: Int
        public var demand: Int
        /// The store's revision at which `share` last changed; 0 if the instance has no stored share.
        public var revision: Int64

        package init(id: String, share: Int, demand: Int, revision: Int64) {
            self.id = id
            self.share = share
            self.demand = demand
            self.revision = revision
        }
    }

    /// A change to this instance's share of the rate limit. `read` returns it, and the caller then writes it to the
    /// shared store.
    public enum Write: Hashable, Sendable {
        /// Lower the share, provided that it has not changed since it was read.
        case lower(to: Int)
        /// Raise the share, provided that the shares of all instances are unchanged since the last read.
        case raise(to: Int)
    }

    /// The state of this instance's share of the limit. It depends on whether the store that records the shares
    /// responds.
    public enum Standing: String, Hashable, Sendable {
        /// The instance has not started or has stopped, and the share is zero.
        case stopped
        /// The store has not responded yet, so the share is zero. The next state is `granted`, or `alone` if the store
        /// fails.
        case starting
        /// The store has reserved the share for this instance. If the grant expires, the state becomes `cautious`.
        case granted
        /// The grant could not be renewed in time. Other instances may still hold valid grants, so this one uses only
        /// the smaller of its previous share and an even split. The next state is `granted` on renewal, or `alone` once
        /// all grants have certainly expired.
        case cautious
        /// The store is unavailable, and the instances split the limit evenly until it is back.
        case alone
    }

    /// The fixed-point scale of shares and demands, which are counted in thousandths of a permit.
    public static let unit = 1_000

    /// The name that identifies this rate limit in the errors that it throws.
    public let name: String
    public private(set) var configuration: Configuration
    /// The number of instances at the last read of the store, including this one.
    public private(set) var instances = 0

    private let lifetime: Duration
    /// This instance's part of the shared rate limit, in thousandths of a permit per period. It is valid until
    /// `expires`, and never exceeds the share recorded in the store.
    private var granted = 0
    /// The store revision that a conditional write of this instance's share expected, if that write got no response;
    /// otherwise nil. The store may still apply such a write later.
    private var revisionInDoubt: Int64?
    /// The store revision of this instance's share, as seen in the latest read.
    private var revision: Int64 = 0
    private var expires: MonotonicTime?
    private(set) var isRunning = false

    var demand: QuotaDemand
    /// The local rate limiter that enforces this instance's share; nil while the share is zero.
    var limiter: RateLimiter?
    /// When `limiter` must next be updated, because `share(at:)` may change then; nil if no such change is scheduled.
    var nextChange: MonotonicTime?

    /// - Parameter lifetime: how long a granted share stays valid after the last contact with the shared store.
    public init(_ name: String, configuration: Configuration, lifetime: Duration, at now: MonotonicTime) {
        self.name = name
        self.configuration = configuration
        demand = QuotaDemand(since: now)
        self.lifetime = max(lifetime, .zero)
    }

    /// The whole limit, in thousandths of a permit.
    public var total: Int { configuration.permits * Self.unit }

    /// Records that this instance has started to ask the shared store for its share of the limit.
    public mutating func start(at now: MonotonicTime) {
        isRunning = true
        apply(at: now)
    }

    /// Gives up the share, which other instances may then take.
    public mutating func stop(at now: MonotonicTime) {
        isRunning = false
        (granted, revisionInDoubt, expires) = (0, nil, nil)
        apply(at: now)
    }

    /// Computes this instance's fair share from the store's contents, and returns the change to write there, if any.
    ///
    /// - Parameters:
    ///   - members: all stored members, including this instance if it is stored.
    ///   - id: this instance's ID.
    public mutating func read(_ members: [Member], own id: String, at now: MonotonicTime) -> Write? {
        defer { apply(at: now) }
        var members = members
        for index in members.indices {
            members[index].share = members[index].share.clamped(to: 0...Self.mostStored)
            members[index].demand = members[index].demand.clamped(to: 0...total)
        }
        if !members.contains(where: { $0.id == id }) {
            members.append(Member(id: id, share: 0, demand: 0, revision: 0))
        }
        members.sort { $0.id < $1.id }
        instances = members.count
        guard let own = members.firstIndex(where: { $0.id == id }) else { return nil }
        let stored = members[own].share
        revision = members[own].revision
        if revisionInDoubt != revision { revisionInDoubt = nil }
        granted = revisionInDoubt == nil ? stored : min(granted, stored)

        let taken = members.reduce(0) { $0 + $1.share }
        let target = share(of: own, among: members)
        let isOverdrawn = taken > total
        // To save writes to the store, keep the stored share if it is close to `target`. There are two exceptions:
        // lower the share if all shares together exceed `total`, and raise the share if it is zero.
        let isClose = abs(target - stored) <= target / Self.hysteresis
        if target < stored, isOverdrawn || !isClose {
            granted = min(granted, target)
            return .lower(to: target)
        }
        let raised = min(target, stored + max(total - taken, 0))
        if raised > stored, !isClose || stored == 0 { return .raise(to: raised) }
        // If `revisionInDoubt` is set, an earlier write got no response, and the store could still apply it. To block
        // that write, "raise" the share to its current value. The share then gets a new revision, and the store rejects
        // the earlier write, which requires the old revision.
        return revisionInDoubt == nil ? nil : .raise(to: stored)
    }

    /// Records that the store has confirmed a write.
    package mutating func wrote(_ write: Write, at now: MonotonicTime) {
        revisionInDoubt = nil
        granted = write.share
        apply(at: now)
    }

    /// Records a write whose outcome is unknown. The store may still apply the write later.
    public mutating func lost(_ write: Write, at now: MonotonicTime) {
        granted = min(granted, write.share)
        revisionInDoubt = revision
        apply(at: now)
    }

    /// Gives up this instance's share of the rate limit. Call this when the instance has lost its lease in the shared
    /// store, because other instances may then have taken over the share.
    public mutating func forgotten(at now: MonotonicTime) {
        granted = 0
        revisionInDoubt = nil
        revision = 0
        if let expires { self.expires = min(expires, now) }
        apply(at: now)
    }

    /// Keeps this instance's share valid until `expires`.
    package mutating func renewed(until expires: MonotonicTime, at now: MonotonicTime) {
        self.expires = expires
        apply(at: now)
    }

    /// Records that the store is unavailable. An existing share stays in use until the share expires. An instance that
    /// has never had a share immediately falls back to an even split of the limit.
    public mutating func away(at now: MonotonicTime) {
        if expires == nil { expires = now - lifetime }
        apply(at: now)
    }

    /// Changes the limit. After a decrease, the instances together can exceed the new limit until every instance has
    /// been reconfigured and has updated its share.
    package mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        self.configuration = configuration
        apply(at: now)
    }

    public func standing(at now: MonotonicTime) -> Standing {
        guard isRunning else { return .stopped }
        guard let expires else { return .starting }
        if now < expires { return .granted }
        return now < expires + lifetime ? .cautious : .alone
    }

    /// Returns the share that this instance may use at `now`, in thousandths of a permit per period.
    public func share(at now: MonotonicTime) -> Int {
        let even = total / max(instances, configuration.expectedInstances)
        switch standing(at: now) {
        case .stopped, .starting: return 0
        case .granted: return min(granted, total)
        case .cautious: return min(granted, even)
        case .alone: return even
        }
    }

    func nextChange(after now: MonotonicTime) -> MonotonicTime? {
        switch standing(at: now) {
        case .stopped, .starting, .alone: nil
        case .granted: expires
        case .cautious: expires.map { $0 + lifetime }
        }
    }

    /// To save writes, an instance may leave its stored share unchanged if it is within 1/50 (2 %) of the ideal share.
    private static let hysteresis = 50
    /// Stored shares are clamped to this, so that their sum cannot overflow.
    private static let mostStored = 1_000_000_000 * unit

    private func share(of index: Int, among members: [Member]) -> Int {
        let floor = Int(Double(total / members.count) * configuration.evenShare)
        // Ask for 25 % more than the measured demand, so that an instance whose traffic grows is not throttled.
        let demands = members.map { max($0.demand + $0.demand / 4, floor) }
        return Self.divide(total, among: demands)[index]
    }
}

extension QuotaShares.Write {
    public var share: Int {
        switch self {
        case .lower(let share), .raise(let share): share
        }
    }
}
