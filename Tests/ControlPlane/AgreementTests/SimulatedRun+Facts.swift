import ApusAgreement

extension SimulatedRun {
    /// The decisions of each node, in the order of the nodes: "commit", "v1 v2", or "-".
    var outcomes: [String] {
        nodes.map { $0.decisions.isEmpty ? "-" : $0.decisions.map(\.value).joined(separator: " ") }
    }

    var waiting: [Peer] { nodes.filter(\.isWaiting).map(\.peer) }

    func count(of kind: String) -> Int {
        trace.count { if case .message(_, _, kind, _, _, _) = $0.event { true } else { false } }
    }
}

extension Faults {
    init(_ script: (Incident, Moment)...) {
        self.init()
        self.script = script.map { (incident: $0.0, moment: $0.1) }
    }
}
