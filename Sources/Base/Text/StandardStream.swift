import Foundation

/// Unbuffered text for a person. It is dropped if nobody reads it or the disk is full, where `FileHandle.write(_:)` would crash.
package enum StandardStream {
    case output, error

    package func print(_ text: String, terminator: String = "\n") {
        let file: FileHandle = self == .output ? .standardOutput : .standardError
        try? file.write(contentsOf: Data((text + terminator).utf8))
    }
}
