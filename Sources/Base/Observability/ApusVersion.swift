import Foundation

/// The version of Apus in this program.
public enum ApusVersion {
    public static let number = "0.3.0"

    /// The header in which health routes return `text`.
    public static let headerName = "apus-version"

    /// `NUMBER (COMMIT)`. The commit is linked in by `make package`; other builds say `development`.
    public static let text = {
        let commit = dlsym(nil, "apus_commit").map { String(cString: $0.assumingMemoryBound(to: CChar.self)) }
        return "\(number) (\(commit ?? "development"))"
    }()
}
