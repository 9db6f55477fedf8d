import ApusCoordination
import ApusKV
import ApusPrimitives

struct CatalogTable: Sendable {
    /// The lease that the heartbeats of a TTL check renew.
    struct Heartbeat: Sendable {
        let lease: LeaseID
        let seconds: Int64
    }

    struct Change: Sendable {
        let registration: Registration
        let isRemoval: Bool
        let time: MonotonicTime
    }

    /// The age and count limits of the changes that are kept for clients that fetch deltas.
    static let changeRetention = Duration.seconds(180)
    static let maximumChanges = 100_000
    static let maximumFormerServices = 10_000

    private(set) var services: [String: [String: Registration]] = [:]
    private(set) var count = 0
    /// The number of registrations with a TTL check or a probe.
    private(set) var monitoredCount = 0
    private(set) var heartbeats: [InstanceKey: [String: Heartbeat]] = [:]
    /// The registrations that the health monitor must evaluate, which excludes those with current heartbeats.
    private(set) var suspects: Set<InstanceKey> = []
    private(set) var recentChanges: [InstanceKey: Change] = [:]
    private(set) var keysByID: [String: Set<InstanceKey>] = [:]
    private(set) var keysByCheck: [String: Set<InstanceKey>] = [:]
    private(set) var keysByAddress: [IPAddress: Set<InstanceKey>] = [:]
    /// Consul's nodes by their ID in lowercase.
    private(set) var nodeKeys: [String: Set<InstanceKey>] = [:]
    /// The names of the services by their lowercase form.
    private(set) var spellings: [String: Set<String>] = [:]

    private var changed: Set<String> = []
    private var indexes: [String: Int64] = [:]
    private var latestIndex: Int64 = 0
    /// The index to report for services that are missing from `indexes`.
    private var floorIndex: Int64 = 0

    subscript(key: InstanceKey) -> Registration? { services[key.service]?[key.id] }

    /// Returns the store's revision at the last change, so that servers agree on it, except that it never decreases.
    func index(of service: String?) -> Int64 {
        service.map { indexes[$0.lowercased()] ?? floorIndex } ?? latestIndex
    }

    mutating func set(_ key: InstanceKey, to new: Registration?, at now: MonotonicTime) {
        let old = self[key]
        guard old != new, let shown = new ?? old else { return }
        if let old { account(for: old, isPresent: false) }
        if let new { account(for: new, isPresent: true) }
        services[key.service, default: [:]][key.id] = new
        if services[key.service]?.isEmpty == true { services[key.service] = nil }
        spellings.set(key.service, under: key.service.lowercased(), isPresent: services[key.service] != nil)
        if recentChanges.count < Self.maximumChanges || recentChanges[key] != nil {
            recentChanges[key] = Change(registration: shown, isRemoval: new == nil, time: now)
        }
        changed.insert(key.service.lowercased())
        assess(key)
    }

    mutating func setHeartbeat(_ heartbeat: Heartbeat?, of key: InstanceKey, check: String) {
        heartbeats[key, default: [:]][check] = heartbeat
        if heartbeats[key]?.isEmpty == true { heartbeats[key] = nil }
        assess(key)
    }

    mutating func removeHeartbeats() {
        let keys = Array(heartbeats.keys)
        heartbeats = [:]
        for key in keys { assess(key) }
    }

    mutating func forgetOldChanges(at now: MonotonicTime) {
        for key in recentChanges.compactMap({ now - $0.value.time > Self.changeRetention ? $0.key : nil }) {
            recentChanges[key] = nil
        }
    }

    /// Gives the services that changed since the last call a new index, and returns their names in lowercase.
    mutating func stamp(_ revision: Revision) -> Set<String> {
        guard !changed.isEmpty || latestIndex == 0 else { return [] }
        latestIndex = max(latestIndex + 1, revision.rawValue)
        for service in changed { indexes[service] = latestIndex }
        if floorIndex == 0 || indexes.count > spellings.count + Self.maximumFormerServices {
            indexes = indexes.filter { spellings[$0.key] != nil }
            floorIndex = latestIndex
        }
        defer { changed = [] }
        return changed
    }

    private mutating func account(for registration: Registration, isPresent: Bool) {
        let (key, step) = (registration.key, isPresent ? 1 : -1)
        count += step
        if registration.checks.contains(where: { $0.kind != .manual }) { monitoredCount += step }
        keysByID.set(key, under: key.id, isPresent: isPresent)
        if key.service == ConsulNode.service { nodeKeys.set(key, under: key.id.lowercased(), isPresent: isPresent) }
        if let address = IPAddress(registration.instance.host) {
            keysByAddress.set(key, under: address, isPresent: isPresent)
        }
        for check in registration.checks { keysByCheck.set(key, under: check.id, isPresent: isPresent) }
    }

    private mutating func assess(_ key: InstanceKey) {
        let isSuspect = self[key]?.checks.contains { check in
            if case .probe = check.kind { return true }
            if check.status == .critical { return check.removeAfter != nil }
            return check.ttl != nil && heartbeats[key]?[check.id] == nil
        }
        if isSuspect == true { suspects.insert(key) } else { suspects.remove(key) }
    }
}

extension Dictionary {
    fileprivate mutating func set<Member>(_ member: Member, under key: Key, isPresent: Bool)
    where Value == Set<Member> {
        if isPresent {
            self[key, default: []].insert(member)
        } else if self[key]?.remove(member) != nil, self[key]?.isEmpty == true {
            self[key] = nil
        }
    }
}
