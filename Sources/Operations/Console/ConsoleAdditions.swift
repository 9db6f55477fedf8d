public import ApusRPC

/// The pages, sources of changes and settings that a program adds to its console.
public struct ConsoleAdditions: Sendable {
    /// The additional sections. Their tabs follow the console's own, and their paths must differ from the console's.
    public var sections: [any ConsoleSection]
    /// The sources whose entries appear in the timeline of changes, and wherever the console lists preceding changes.
    public var auditSources: [any AuditSource]
    /// The settings that the Settings page lists with their defaults and can change. They need the config center.
    public var settings: OperatorSettings?
    /// The settings of the calls that read and operate sagas and workflows. Join the mesh with them if the services are in it.
    public var clientSettings: ServiceClientSettings = ServiceClientSettings()

    public init(
        sections: [any ConsoleSection] = [], auditSources: [any AuditSource] = [], settings: OperatorSettings? = nil
    ) {
        (self.sections, self.auditSources, self.settings) = (sections, auditSources, settings)
    }
}
