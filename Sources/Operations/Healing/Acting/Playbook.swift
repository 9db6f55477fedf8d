/// How much a healer may do without a person.
package enum HealingLevel: String, CaseIterable, Comparable, Sendable {
    /// It only reports what it would do.
    case tell
    /// It acts only after a person approves.
    case ask
    case act

    package static func < (left: Self, right: Self) -> Bool { left != right && (left == .tell || right == .act) }
}

/// An action, with the causes that trigger it, its budget and its verification; see docs/guides/operations/healing.md.
package struct Playbook: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        /// Replaces the process of an instance. The only action that cannot be undone.
        case restart
        /// Adds this many instances, up to the service's maximum.
        case scale(by: Int)
        /// Takes an instance out of the registry's rotation.
        case drain
        /// Drains an instance, and starts another in its place.
        case eject
        /// Reverts a setting, a file or a deploy, or stops a canary.
        case rollBack
        /// Sets a live setting (`application/key`) to a value that limits the load, if it still has its default.
        /// `${service}` in its name stands for the unhealthy service.
        case shed(setting: String, value: String)
        /// Drains the instances of a service in the zone to which its symptoms are confined.
        case failOver
    }

    package var name: String
    package var action: Action
    /// The kinds of cause that trigger it.
    package var causes: [Cause.Kind]
    /// The signals of which the cause must have at least one.
    package var signals: [Signal]
    /// The services that it applies to; empty for all.
    package var services: [String] = []
    /// How long the cause must have been among the likeliest.
    package var after = Duration.seconds(2)
    /// It runs at most `times` in any `period`.
    package var times = 3
    package var period = Duration.seconds(3_600)
    /// The maximum number of its remediations that may be active concurrently.
    package var atOnce = 1
    /// The time limit for verification. The action is reverted unless the service stays healthy for `wellFor` by then.
    package var within = Duration.seconds(30)
    package var wellFor = Duration.seconds(2)
    /// How long a successful action is kept before it is reverted; nil keeps it permanently.
    package var keep: Duration?
    /// The playbook's own level. The lower of this and the healer's level applies.
    package var level = HealingLevel.act
    /// Whether it only reports what it would do, and leaves the cause to the next playbook.
    package var isDryRun = false

    /// Creates a playbook with the default `causes`, `signals` and `keep` for the action.
    package init(_ name: String, _ action: Action) {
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

    /// The default playbooks, in the order in which they are tried.
    package static let standard: [Playbook] = {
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

    func matches(_ cause: Cause) -> Bool {
        causes.contains(cause.kind) && signals.contains(where: cause.signals.contains)
            && (services.isEmpty || services.contains(cause.service))
    }
}
