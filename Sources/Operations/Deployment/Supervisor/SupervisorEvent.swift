/// The start or exit of a `LocalSupervisor`'s process. Its description is a message for the operator.
package enum SupervisorEvent: Hashable, Sendable, CustomStringConvertible {
    case started(instance: String, process: Int32, isAgain: Bool)
    /// `process` is nil if it could not be started.
    case ended(instance: String, process: Int32?, how: String)

    package var description: String {
        switch self {
        case .started(let name, let process, let isAgain):
            "\(name) \(isAgain ? "restarted" : "started") as process \(process)"
        case .ended(let name, let process, let how): "\(name) \(process.map { "(process \($0)) " } ?? "")\(how)"
        }
    }
}
