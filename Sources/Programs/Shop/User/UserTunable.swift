import ApusApp
import ApusSecurity

enum UserTunable {
    /// The cost of new password hashes (`PasswordHash.Cost`): log2 of N, and p; r is 8.
    static let scryptLog2N: Setting<Int64> = Setting(
        "scrypt_log2_n", default: Int64(PasswordHash.Cost.owasp.log2N), in: 10...18)
    static let scryptP: Setting<Int64> = Setting("scrypt_p", default: Int64(PasswordHash.Cost.owasp.p), in: 1...16)

    static let all: [any AnySetting] = [scryptLog2N, scryptP]
}
