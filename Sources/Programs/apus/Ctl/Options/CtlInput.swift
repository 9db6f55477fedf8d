import ApusText
import Foundation

enum CtlInput {
    /// Reads a line from the terminal without echo, or from a pipe.
    ///
    /// - Throws: `CtlFailure` if there is neither a terminal nor piped input.
    static func secret(_ question: String) throws -> String {
        var old = termios()
        guard tcgetattr(STDIN_FILENO, &old) == 0 else {
            if let line = readLine() { return line }
            throw CtlFailure.arguments("cannot prompt for the password without a terminal; use --password")
        }
        StandardStream.error.print(question, terminator: "")
        var silent = old
        silent.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent)
        defer {
            tcsetattr(STDIN_FILENO, TCSAFLUSH, &old)
            StandardStream.error.print("")
        }
        return readLine() ?? ""
    }

    /// Blocks the thread, and calls `body` with each line. `readLine` would hold a lock that flushing the output needs.
    static func eachLine(_ body: (String) -> Void) {
        var rest = Data()
        while case let bytes = FileHandle.standardInput.availableData, !bytes.isEmpty {
            rest += bytes
            while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
                body(String(decoding: rest[..<end], as: UTF8.self))
                rest = Data(rest[(end + 1)...])
            }
        }
    }

    /// Returns Go's error message if the file cannot be opened, and otherwise nil.
    static func errorMessage(ofOpening path: String) -> String? {
        let file = open(path, O_RDONLY)
        guard file < 0 else {
            close(file)
            return nil
        }
        return "open \(path): \(lastError)"
    }

    /// The description of `errno`, in lowercase as in Go.
    static var lastError: String {
        let text = String(cString: strerror(errno))
        return text.prefix(1).lowercased() + text.dropFirst()
    }
}
