import ApusPrimitives
import Foundation

/// Unbuffered text output. It drops text on a closed pipe or a full disk, where `FileHandle.write(_:)` would crash.
public enum StandardStream: Sendable {
    case output, error

    /// Writes the text and the terminator together. On `error`, the errors of the system and of libraries that the text
    /// quotes are put into plain words.
    public func print(_ text: String, terminator: String = "\n") {
        let file: FileHandle = self == .output ? .standardOutput : .standardError
        let shown: String = self == .output ? text : ErrorText.translate(text)
        try? file.write(contentsOf: Data((shown + terminator).utf8))
    }
}
