import ApusSecurity

extension DashboardView {
    init(_ snapshot: DashboardSnapshot) {
        let instances = snapshot.services.flatMap(\.instances)
        let up = instances.count { if case .up = $0.health { true } else { false } }
        let orders = snapshot.orders.list ?? []
        health = up == instances.count && up > 0 ? "good" : "bad"
        summary =
            up == instances.count
            ? "All \(up) instances are ready" : "\(up) of \(instances.count) instances are ready"
        now = WallClock.text(milliseconds: snapshot.takenAt)
        nowText = String(now.dropFirst(11).prefix(8)) + " UTC"
        services = snapshot.services.map { service in
            let count = service.instances.count
            return Service(
                name: service.name, count: count == 1 ? "1 instance" : "\(count) instances",
                instances: service.instances.map(Instance.init))
        }
        queues = Queue.all(of: snapshot.messages)
        self.orders = orders.map { Order($0, now: snapshot.takenAt) }
        let pending = orders.count { $0.status == "pending" }
        let overdue = orders.count { $0.notes?.contains { $0.overdueSince != nil } == true }
        let alert = overdue > 0 ? ", \(overdue) overdue" : ""
        ordersSummary = orders.isEmpty ? "" : "\(pending) of the last \(orders.count) orders pending\(alert)"
        ordersProblem = snapshot.orders.problem.map { why in
            let old = snapshot.orders.list == nil ? "" : ". Showing the last known orders"
            return "The order service is not responding: \(why)\(old)"
        }
        noOrders = orders.isEmpty && ordersProblem == nil
    }
}

extension DashboardView.Instance {
    init(_ instance: DashboardSnapshot.Instance) {
        id = instance.id
        address = instance.address
        switch instance.health {
        case .up(let milliseconds): (state, stateText, mark, detail) = ("up", "ready, \(milliseconds) ms", "●", nil)
        case .unready(let why): (state, stateText, mark, detail) = ("unready", "not ready", "◐", why)
        case .unreachable(let why): (state, stateText, mark, detail) = ("down", "no response", "○", why)
        }
    }
}

extension DashboardView.Order {
    init(_ order: RecentOrder, now: Int64) {
        id = order.id
        status = order.status
        reason = order.reason
        total = Money(order.total).text(in: order.currency)
        createdAt = WallClock.text(milliseconds: order.createdAt)
        age = Self.age(milliseconds: now - order.createdAt)
        lines = order.lines.map { "\($0.quantity) × \($0.name)" }.joined(separator: ", ")
        steps = order.steps.map(DashboardView.Step.init)
        notes = (order.notes ?? []).flatMap { note in
            let overdue = note.overdueSince.map { "\(note.step) is overdue since \($0), and needs an operator" }
            // The page is public: who and why are not shown.
            let byHand = note.byHand.map { "\(note.step) was \($0.kind) by hand at \($0.at)" }
            return [overdue, byHand].compactMap(\.self)
        }
    }

    static func age(milliseconds: Int64) -> String {
        let seconds = max(0, milliseconds / 1000)
        return switch seconds {
        case ..<60: "\(seconds) s ago"
        case ..<3600: "\(seconds / 60) min ago"
        case ..<86_400: "\(seconds / 3600) h ago"
        default: "\(seconds / 86_400) d ago"
        }
    }
}

extension DashboardView.Step {
    init(_ step: OrderStep) {
        name = step.name
        phase = step.phase
        let undone = step.phase.hasPrefix("compensat")
        let count = undone ? step.undoAttempts : step.attempts
        let tries = count > 1 ? ", \(count) attempts" : ""
        switch step.phase {
        case "pending": (phaseText, mark) = ("waiting", "·")
        case "running": (phaseText, mark) = ("running" + tries, "▸")
        case "succeeded": (phaseText, mark) = ("done" + Self.took(step) + tries, "✓")
        case "failed": (phaseText, mark) = ("failed" + tries, "✕")
        case "compensating": (phaseText, mark) = ("compensating" + tries, "↶")
        case "compensated": (phaseText, mark) = ("compensated" + tries, "↺")
        case "skipped": (phaseText, mark) = ("not reached", "–")
        default: (phaseText, mark) = (step.phase, "·")
        }
    }

    /// How long a step took, waits between its tries included.
    private static func took(_ step: OrderStep) -> String {
        guard let start = step.startedAt, let end = step.endedAt,
            let milliseconds = WallClock.milliseconds(from: start, to: end)
        else { return "" }
        return milliseconds < 1000
            ? " in \(milliseconds) ms" : " in \(milliseconds / 100 / 10).\(milliseconds / 100 % 10) s"
    }
}
