/// Aggregate statistics of the connected nodes. Each center counts its own nodes, and the results are summed.
public struct FleetCensus: Equatable, Sendable, Codable {
    private enum CodingKeys: String, CodingKey {
        case nodes, current, devices, queued, dropped, fullDisks, models
        case rejections = "refusals"
        case troubles, running, trial, rest
    }

    /// The maximum number of entries in `troubles`, `models` and `rejections`.
    public static let maxListed = 20

    public private(set) var nodes = 0
    /// Nodes with the latest settings and revocations.
    public private(set) var current = 0
    public private(set) var devices = 0
    /// Reports that wait in the nodes' queues.
    public private(set) var queued = 0
    /// Reports that full queues of nodes have dropped since they started.
    public private(set) var dropped = 0
    public private(set) var fullDisks = 0
    /// The number of nodes that run each model version; version 0 means none.
    public private(set) var models: [Int: Int] = [:]
    /// The number of nodes for each reason for rejecting a model.
    public private(set) var rejections: [String: Int] = [:]
    /// Some of the nodes with a full disk, a rejected model or an outdated revocation list, as `name: what`.
    public private(set) var troubles: [String] = []
    /// The canary version that `trial` and `rest` refer to.
    package private(set) var running: Int
    package var trial = TrialGroup()
    package var rest = TrialGroup()

    package init(running: Int) { self.running = running }

    package mutating func count(_ node: String, _ health: NodeHealth, in state: FleetState) {
        nodes += 1
        if health[.generation] >= state.copy.generation { current += 1 }
        (devices, queued) = (devices + Self.bounded(health[.devices]), queued + Self.bounded(health[.queued]))
        (dropped, fullDisks) = (dropped + Self.bounded(health[.dropped]), fullDisks + min(health[.diskIsFull], 1))
        let active = max(health[.stable], health[.trial])
        Self.add(1, for: active, to: &models)
        if let rejection = health.rejection { Self.add(1, for: rejection.description, to: &rejections) }
        if troubles.count < Self.maxListed,
            let problem = health[.diskIsFull] > 0 ? "its disk is full" : health.rejection?.description
        {
            troubles.append("\(node): \(problem)")
        }
        guard state.trial != nil else { return }
        let isChosen = state.chooses(node)
        var group = TrialGroup()
        (group.heard, group.refusing) = (1, health[.rejectedVersion] == running ? 1 : 0)
        if health[.tallyTrial] == running, active == (isChosen ? running : state.copy.stable?.version) {
            group.addNode(outcomes: health[.outcomes], errors: health[.errors])
        }
        if isChosen { trial.add(group) } else { rest.add(group) }
    }

    /// Counts a node, and names it if it does not enforce `revocations`.
    package mutating func count(_ node: String, _ health: NodeHealth, in state: FleetState, revocations: RevocationList)
    {
        let currentBefore: Int = current
        count(node, health, in: state)
        guard !revocations.isEnforced(by: health) else { return }
        current = currentBefore
        guard troubles.count < Self.maxListed else { return }
        troubles.append("\(node): it lacks the latest revocations")
    }

    package mutating func add(_ other: FleetCensus) {
        (nodes, current, devices) = (nodes + other.nodes, current + other.current, devices + other.devices)
        (queued, dropped, fullDisks) = (queued + other.queued, dropped + other.dropped, fullDisks + other.fullDisks)
        for (key, count) in other.models.sorted(by: <) { Self.add(count, for: key, to: &models) }
        for (key, count) in other.rejections.sorted(by: <) { Self.add(count, for: key, to: &rejections) }
        troubles = Array((troubles + other.troubles).sorted().prefix(Self.maxListed))
        guard other.running == running else { return }
        trial.add(other.trial)
        rest.add(other.rest)
    }

    /// Caps a node's count, so that no node can overflow a sum.
    private static func bounded(_ count: Int) -> Int { min(count, 1 << 36) }

    private static func add<Key>(_ count: Int, for key: Key, to table: inout [Key: Int]) {
        if table.count < maxListed || table[key] != nil { table[key, default: 0] += count }
    }
}
