/// How far a healer goes by itself.
public enum HealingLevel: String, CaseIterable, Comparable, Sendable {
    /// It says what it would do.
    case tell
    /// It does what a person has approved.
    case ask
    case act

    public static func < (left: Self, right: Self) -> Bool { left != right && (left == .tell || right == .act) }
}

/// What to do about which cause, how often, and how to tell that it helped; see docs/guides/operations/healing.md.
public struct Playbook: Hashable, Sendable {
    public enum Action: Hashable, Sendable {
        /// Replaces the process of an instance. The only action that cannot be undone.
        case restart
        /// Adds so many instances, as far as the service allows.
        case scale(by: Int)
        /// Takes an instance out of the registry's rotation.
        case drain
        /// Drains an instance, and starts another in its place.
        case eject
        /// Reverts a setting, a file or a deploy, or stops a canary.
        case rollBack
        /// Gives a live setting (`application/key`) that has its default a value which limits the load. `${service}` in its
        /// name stands for the ill service.
        case shed(setting: String, value: String)
        /// Drains the instances of a service in the zone to which its symptoms are confined.
        case failOver
    }

    public var name: String
    public var action: Action
    /// The kinds of cause that it answers.
    public var causes: [Cause.Kind]
    /// The cause must have one of these.
    public var signals: [Signal]
    /// Empty for all.
    public var services: [String] = []
    /// How long the cause must have been among the likeliest.
    public var after = Duration.seconds(2)
    /// It runs at most `times` in any `period`.
    public var times = 3
    public var period = Duration.seconds(3_600)
    /// How many of its remedies may be in force at once.
    public var atOnce = 1
    /// It has helped when the service has had no bad sample for `wellFor`. If that takes longer than `within`, it is undone.
    public var within = Duration.seconds(30)
    public var wellFor = Duration.seconds(2)
    /// How long after it has helped it is undone; nil for never.
    public var keep: Duration?
    /// The lower of this and the healer's level holds.
    public var level = HealingLevel.act
    /// It says what it would do, and the next playbook has its turn.
    public var isDryRun = false

    /// With the causes, signals and time to keep that suit the action.
    public init(_ name: String, _ action: Action) {
        (self.name, self.action) = (name, action)
        let unfit: [Signal] = [.errors, .latency, .down, .silent, .clock]
        (causes, signals, keep) =
            switch action {
            case .restart: ([.instance], [.errors, .latency, .cpu, .memory, .down], nil)
            case .scale: ([.service], [.connections, .cpu], .seconds(1_800))
            case .drain, .eject: ([.instance], unfit, .seconds(300))
            case .rollBack:
                ([.setting, .route, .canary, .deploy], [.errors, .latency, .connections, .crashed, .down], nil)
            case .shed: ([.service], [.latency, .connections], .seconds(300))
            case .failOver: ([.service, .instance], unfit, .seconds(300))
            }
    }

    /// What a healer has unless it is given others, in the order in which they are tried.
    public static let standard: [Playbook] = {
        var connections = Playbook("more-connections", .scale(by: 2))
        (connections.causes, connections.signals, connections.after) = (
            [.service, .instance], [.connections], .seconds(1)
        )
        var busy = Playbook("scale", .scale(by: 1))
        (busy.signals, busy.after) = ([.cpu], .seconds(10))
        var (drain, restart) = (Playbook("drain", .drain), Playbook("restart", .restart))
        (drain.times, drain.atOnce, restart.times) = (6, 2, 6)
        return [Playbook("roll-back", .rollBack), connections, drain, restart, Playbook("fail-over", .failOver), busy]
    }()

    func answers(_ cause: Cause) -> Bool {
        causes.contains(cause.kind) && signals.contains(where: cause.signals.contains)
            && (services.isEmpty || services.contains(cause.service))
    }
}
