import ApusPrimitives
package import Foundation

extension POSIXError: ExplainableError {
    package var plainReason: String { String(cString: strerror(code.rawValue)) }
}

extension CocoaError: ExplainableError {
    /// Prefers the system's reason, because Foundation's own is vague or missing.
    package var plainReason: String { (underlying as? POSIXError)?.plainReason ?? localizedDescription }

    package var explanation: String { (filePath ?? url?.path).map { "\($0): \(plainReason)" } ?? plainReason }
}
