import ApusDocuments
package import ApusHealing

extension Playbook {
    private static let maximumCount = 100

    /// Returns the playbooks of a YAML file, then the standard ones that it does not override; see
    /// docs/guides/operations/healing.md.
    ///
    /// - Throws: `HealerError` with file, line and field.
    package static func all(inFile path: String) throws(HealerError) -> [Playbook] {
        do {
            let file = try PolicyFields(PolicyNode.document(at: path), allowing: ["playbooks", "standard"])
            try file.node.refuseNulls()
            var playbooks: [Playbook] = []
            for node in try file.require("playbooks").list() {
                let playbook = try Playbook(node)
                guard playbooks.count < maximumCount else { throw node.error("more than \(maximumCount) playbooks") }
                guard !playbooks.contains(where: { $0.name == playbook.name }) else {
                    throw node.error("the name \(playbook.name) is used twice")
                }
                playbooks.append(playbook)
            }
            guard try file["standard"]?.bool() ?? true else { return playbooks }
            return playbooks + standard.filter { standard in !playbooks.contains { $0.name == standard.name } }
        } catch {
            throw HealerError("\(error)")
        }
    }

    private init(_ node: PolicyNode) throws {
        let fields = try PolicyFields(
            node, allowing: ["name", "do", "when", "budget", "check", "undo_after", "level", "dry_run"])
        let name = try fields.require("name").value("1 to 63 letters, digits and dashes") {
            $0.wholeMatch(of: /[A-Za-z0-9\-]{1,63}/) == nil ? nil : $0
        }
        self.init(name, try Action(fields.require("do")))
        try fields["when"]?.fields { when in
            if let node = when["cause"] { causes = try node.cases(among: action.applicableCauses) }
            if let node = when["signals"] { signals = try node.cases(among: Signal.allCases) }
            if let node = when["services"] { services = try node.filledList().map { try $0.string() } }
            after = try when["for"]?.time(fromSeconds: 0) ?? after
        }
        try fields["budget"]?.fields { budget in
            times = try budget["times"]?.int(in: 1...100) ?? times
            period = try budget["per"]?.time(fromSeconds: 1) ?? period
            atOnce = try budget["at_once"]?.int(in: 1...100) ?? atOnce
        }
        try fields["check"]?.fields { check in
            within = try check["within"]?.time(fromSeconds: 1) ?? within
            wellFor = try check["well_for"]?.time(fromSeconds: 1) ?? wellFor
            guard wellFor < within else { throw check.node.error("well_for must be shorter than within") }
        }
        if let node = fields["undo_after"] {
            guard action != .restart else { throw node.error("a restart cannot be undone") }
            keep = try node.string() == "never" ? nil : node.time(fromSeconds: 1)
        }
        level = try fields["level"]?.choice(["tell": .tell, "ask": .ask, "act": .act]) ?? level
        isDryRun = try fields["dry_run"]?.bool() ?? false
    }
}

extension Playbook.Action {
    /// Parses an action such as `drain` or `scale: 2`.
    fileprivate init(_ node: PolicyNode) throws {
        guard !node.isScalar else {
            let plain: [String: Self] = [
                "restart": .restart, "scale": .scale(by: 1), "drain": .drain, "eject": .eject, "roll-back": .rollBack,
                "fail-over": .failOver,
            ]
            self = try node.value(
                "restart, scale, drain, eject, roll-back, fail-over, {scale: 2} or {shed: {setting: …, value: …}}"
            ) { plain[$0] }
            return
        }
        let fields = try PolicyFields(node, allowing: ["scale", "shed"])
        try fields.allowOne(of: "scale", "shed")
        if let count = fields["scale"] {
            self = .scale(by: try count.int(in: 1...100))
            return
        }
        self = try fields.require("shed").fields { shed in
            let setting = try shed.require("setting").value("application/key") {
                $0.wholeMatch(of: /[^\/\s]+\/[^\/\s]+/) == nil ? nil : $0
            }
            return .shed(setting: setting, value: try shed.require("value").string())
        }
    }

    fileprivate var applicableCauses: [Cause.Kind] {
        switch self {
        case .restart, .drain, .eject: [.instance]
        case .rollBack: [.setting, .route, .canary, .deploy]
        case .scale, .shed, .failOver: Cause.Kind.allCases
        }
    }
}

extension PolicyNode {
    fileprivate func filledList() throws -> [PolicyNode] {
        guard try !list().isEmpty else { throw error("the list is empty") }
        return try list()
    }

    fileprivate func cases<Case: RawRepresentable<String>>(among all: [Case]) throws -> [Case] {
        try filledList().map { node in
            try node.value(all.map(\.rawValue).joined(separator: " or ")) { text in all.first { $0.rawValue == text } }
        }
    }

    fileprivate func time(fromSeconds least: Int) throws -> Duration {
        guard (.seconds(least) ... .seconds(30 * 86_400)).contains(try duration()) else {
            throw error("expected \(least)s to 720h")
        }
        return try duration()
    }
}
