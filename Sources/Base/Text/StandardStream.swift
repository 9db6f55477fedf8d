import Foundation

/// Unbuffered text for a person. It is dropped if nobody reads it or the disk is full, where `FileHandle.write(_:)` would crash.
public enum StandardStream: Sendable {
    case output, error

    /// Writes the text and the terminator together.
    public func print(_ text: String, terminator: String = "\n") {
        let file: FileHandle = self == .output ? .standardOutput : .standardError
        try? file.write(contentsOf: Data((text + terminator).utf8))
    }
}
