import ApusMail
import Crypto
import Foundation

/// Reads the mail files of earlier releases, which may still be in `mail/` and in its queue.
extension ShopMail {
    /// Returns a value that identifies an address without containing it.
    static func digest(of address: String) -> String {
        Data(SHA256.hash(data: Data(address.utf8))).base64EncodedString()
    }

    /// Returns whether a file is for one of these addresses. Those of 0.1.0 have no user ID by which an erasure could find them.
    static func hasRecipient(_ file: [UInt8], amongDigests digests: Set<String>) -> Bool {
        recipient(in: file).map { digests.contains(digest(of: $0.address)) } ?? false
    }

    /// Returns whether a file ends as those of 0.2.0 do: with the default name, and without the mark of a signature.
    static func hasUnmarkedSignature(_ file: [UInt8]) -> Bool {
        file.reversed().starts(with: "\n\(defaultShopName)\r\n".utf8.reversed())
    }
}
