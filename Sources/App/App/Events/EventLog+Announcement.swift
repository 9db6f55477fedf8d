import ApusCoordination

extension EventLog {
    /// The facts that a log adds to its registration.
    struct Announcement: Sendable, Equatable {
        let application: String
        let component: String
        let topics: [String]
        /// The topics with events that its instance cannot decode.
        var unreadable: Set<String> = []

        var metadata: [String: String] {
            [
                "application": application, "component": component, "topics": topics.joined(separator: ","),
                "unreadable": unreadable.sorted().joined(separator: ","),
            ]
        }
    }
}

extension EventLog.Announcement {
    init?(_ log: ServiceInstance) {
        guard let application = log.metadata["application"], let component = log.metadata["component"] else {
            return nil
        }
        func list(_ name: String) -> [String] { log.metadata[name]?.split(separator: ",").map(String.init) ?? [] }
        self.init(
            application: application, component: component, topics: list("topics"), unreadable: Set(list("unreadable")))
    }
}
