/// Describes the errors of the system, SwiftNIO, its TLS library, the HTTP client and Foundation in plain words.
///
/// Call it where such an error is caught, because its type is lost once it is part of a message. Any other error keeps
/// its own description.
public enum ErrorText {
    /// Returns the description of an error, with the address or the file if the error has one.
    public static func describe(_ error: any Error) -> String {
        (error as? any ExplainableError)?.explanation ?? "\(error)"
    }

    /// Returns the description of an error for a message that already names the address or the file.
    public static func reason(_ error: any Error) -> String {
        (error as? any ExplainableError)?.plainReason ?? "\(error)"
    }
}

/// An error of another library, whose own description is meant for that library's developers.
///
/// Cores cannot import those libraries, so the conformances are in the modules Text, NetErrors and Net.
package protocol ExplainableError: Error {
    /// The cause, without the address or the file.
    var plainReason: String { get }
    /// The cause, with the address or the file if the error has one.
    var explanation: String { get }
}

extension ExplainableError {
    package var explanation: String { plainReason }
}

extension CancellationError: ExplainableError {
    package var plainReason: String { "the operation was cancelled" }
}
