import ApusAuthorization
import Testing

struct RequestPathTests {
    @Test(arguments: [
        ("/some%2fdata/%61%62%63", "/some%2fdata/abc"), ("/some\\data", "/some/data"), ("/a//b", "/a//b"),
        ("/public/./data/abc/../xyz", "/public/data/xyz"), ("/foo?v=1", "/foo"), ("/a/%2e%2E/b", "/b"),
        ("/%2561", "/%2561"), ("/../..", "/"), ("/a/b/..", "/a/"), ("/a/.", "/a/"),
        ("/.well-known/x", "/.well-known/x"),
        ("HTTP://host:80/a/../b?c", "/b"), ("http://host", "/"), ("*", "*"), ("/%7e%5f%2d%30", "/~_-0"), ("/a%", "/a%"),
    ])
    func `a path is normalized as Istio does by default`(sent: String, normalized: String) {
        #expect(RequestPath(sent)?.normalized == normalized)
    }

    @Test(arguments: ["/a%00", "/admin#x", "admin", "", "/a b", "/%%36%31dmin", "/a\t"])
    func `a malformed path has no normal form`(sent: String) {
        #expect(RequestPath(sent) == nil)
    }
}
