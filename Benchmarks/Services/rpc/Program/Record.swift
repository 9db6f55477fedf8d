/// A record of sixteen fields, with the numbers and types of google.protobuf.FileOptions, which is the generated
/// message that it is compared with.
struct Record: Codable {
    var a, b, c, d, e, f, g, h, i, j: String
    var k, l, m, n, o, p: Bool

    enum CodingKeys: Int, CodingKey {
        case a = 1, b = 8, c = 11, d = 36, e = 37, f = 39, g = 40, h = 41, i = 44, j = 45
        case k = 10, l = 16, m = 17, n = 18, o = 23, p = 31
    }

    init(_ word: String = "common swift") {
        (a, b, c, d, e, f, g, h, i, j) = (word, word, word, word, word, word, word, word, word, word)
        (k, l, m, n, o, p) = (true, true, true, true, true, true)
    }
}
