import ApusConsole
import ApusDeployment

extension LocalConsole {
    /// The port that an operator asks for.
    package struct Port: Sendable, Equatable {
        /// `ConsoleSettings.usualPort` if it is free, and otherwise any free port.
        package static let auto: Port = Port()

        private var number: Int?

        private init() {}

        /// Parses `auto` or a number up to 65535, where 0 means any free port. Returns nil for other text.
        package init?(_ text: String) {
            guard text != "auto" else { return }
            guard let number = Int(text), (0...65535).contains(number) else { return nil }
            self.number = number
        }

        /// Returns a port that is free now, and reserves it in `LoopbackPorts`.
        ///
        /// - Parameters:
        ///   - taken: the ports that the program is going to listen on.
        ///   - flag: the name of the setting, for the error message.
        /// - Throws: `DeploymentError` if a port that was given as a number is unavailable.
        package func choose(besides taken: [Int] = [], flag: String = "--console") throws -> Int {
            let wanted: Int = number ?? ConsoleSettings.usualPort
            if wanted != 0, !taken.contains(wanted), LoopbackPorts.bindError(wanted) == nil {
                LoopbackPorts.reserve([wanted])
                return wanted
            }
            guard number == nil || number == 0 else {
                throw DeploymentError(
                    .failed,
                    "port \(wanted) on \(host) is in use or not allowed; choose another one with \(flag), or auto")
            }
            return try LoopbackPorts.free(1, but: Set(taken))[0]
        }
    }
}
