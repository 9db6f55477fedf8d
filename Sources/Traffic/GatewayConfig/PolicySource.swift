package import ApusCoordination
package import ApusDocuments
import NIOPosix

package struct PolicySource: Sendable {
    let store: (any CoordinationStore)?
    /// The state directory of a gateway whose files name none.
    package var stateDirectory: String?
    /// Parses Istio's `AuthorizationPolicy`.
    package var security: SecurityParser?
    private let paths: [String]
    private let published: [(center: ConfigCenter, file: String)]

    /// - Parameters:
    ///   - paths: files and directories.
    ///   - published: files of the config center; the caller runs the centers.
    package init(
        paths: [String], published: [(center: ConfigCenter, file: String)] = [], store: (any CoordinationStore)? = nil
    ) {
        self.store = store
        self.paths = paths
        self.published = published
    }

    var isEmpty: Bool { paths.isEmpty && published.isEmpty }

    /// Waits until the config center has been read once.
    ///
    /// - Throws: `PolicyError`, `CancellationError`.
    package func texts() async throws -> [PolicyText] {
        guard !isEmpty else { return [] }
        var texts = try await NIOThreadPool.singleton.runIfActive { [paths] in try PolicyText.read(paths) }
        for (center, file) in published {
            try await center.waitUntilReady()
            guard let text = center.file(file) else {
                throw PolicyError("not published in \(center.scope)", file: file)
            }
            texts.append(PolicyText(name: file, text: text))
        }
        return texts
    }
}
