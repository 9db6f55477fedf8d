import Foundation

/// Unbuffered text output. It drops text on a closed pipe or a full disk, where `FileHandle.write(_:)` would crash.
public enum StandardStream: Sendable {
    case output, error

    /// Writes the text and the terminator together.
    public func print(_ text: String, terminator: String = "\n") {
        let file: FileHandle = self == .output ? .standardOutput : .standardError
        try? file.write(contentsOf: Data((text + terminator).utf8))
    }
}
