/// An origin that is passed along with a trace for the price of one pointer.
package final class SharedOrigin: Hashable, Sendable {
    /// Of the service whose background work this task does.
    @TaskLocal package static var current: SharedOrigin?

    package let value: TelemetryOrigin

    package init(service: String, instance: String) {
        value = TelemetryOrigin(service: service, instance: instance)
    }

    package static func == (left: SharedOrigin, right: SharedOrigin) -> Bool { left.value == right.value }
    package func hash(into hasher: inout Hasher) { hasher.combine(value) }
}
