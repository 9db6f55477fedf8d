import ApusText
import Foundation

extension String {
    /// The text in lowercase and without accents. SQL's `LOWER` covers only ASCII here, on both engines.
    public var folded: String {
        if utf8.allSatisfy({ $0 < 0x80 }) { return lowercased() }
        return plainCode.folding(options: [.caseInsensitive, .diacriticInsensitive], locale: nil).lowercased()
    }
}
