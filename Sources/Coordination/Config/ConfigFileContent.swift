import Foundation

package struct ConfigFileContent: Sendable {
    package var text: String
    /// See `ConfigDocument.Body.original`.
    var original: Data?
}
