#if os(Linux)
    import ApusObservability
    import ApusPrimitives
    import Foundation

    /// Prints one line and exits with status 1 when `main` or top-level code throws an error.
    ///
    /// The compiler passes such an error to `swift_errorInMain`, which traps and has no hook. Package.swift redirects
    /// that call here with the linker's `--wrap`, which also works with a static runtime. Only the linker refers to
    /// this function, so `@usableFromInline` keeps it from being removed.
    @usableFromInline @_silgen_name("__wrap_swift_errorInMain")
    func exitAfterErrorInMain(_ error: any Error) {
        let text: String = ErrorText.describe(error).split(whereSeparator: \.isNewline).joined(separator: " ")
        JSONLogHandler.standardError(Array("Error: \(text)\n".utf8))
        exit(1)
    }
#endif
