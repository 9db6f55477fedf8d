import ApusConfig
import ApusCoordination
import ApusJSON

extension Problem {
    /// Converts an error to a status that Nacos clients know. Returns nil for an unexpected error.
    init?(forNacos error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let error as ConfigError: self.init(error)
        case let error as CoordinationError: self = .unavailable("The store failed: \(error)")
        default: return nil
        }
        if status == 401 { status = 403 }
    }
}
