/// 256 random bits in hexadecimal, from the system's secure generator: nobody else has or guesses them.
func randomName() -> String {
    (0..<4).map { _ in
        let digits = String(UInt64.random(in: 0 ... .max), radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }.joined()
}
