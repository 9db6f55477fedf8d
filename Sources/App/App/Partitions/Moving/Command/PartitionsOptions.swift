import ArgumentParser

/// The flags of the `partitions` command. Without any, it only lists the partitions.
struct PartitionsOptions: ParsableArguments, Sendable {
    // All following words are taken, because the parser's error for a stray URL would quote its password.
    @Option(
        parsing: .upToNextOption,
        help: ArgumentHelp(
            "Change the address or the password of a partition; may be repeated.",
            discussion: "The postgres:// URL or directory must already have the partition's data. A password is stored "
                + "only if the URL has it; see its parameters passfile and password_env.",
            valueName: "number=location"))
    var setLocation: [String] = []

    /// Returns the new locations by the number of the partition.
    ///
    /// - Throws: `AppError.invalid`, which never quotes the text: it may hold a password.
    func locations() throws -> [Int: DataLocation] {
        try DataLocation.byPartition(setLocation, from: "--set-location")
    }
}
