import ApusHosting
import Foundation
import Hummingbird
import Testing

struct HTMLTests {
    private func text(_ html: HTML) -> String { html.text }

    @Test func `text stays text in content and in attributes`() {
        let typed = "<b> & \"x\" '\u{301}"
        let escaped = "&#60;b&#62; &#38; &#34;x&#34; &#39;\u{301}"
        #expect(text("<p title='\(typed)'>\(typed)</p>") == "<p title='\(escaped)'>\(escaped)</p>")
        #expect(text("<p class=\("a hidden") id=\("") lang=en>") == "<p class=a&#32;hidden id='' lang=en>")
        #expect(text("Ann <\("ann@a.example")>") == "Ann &#60;ann@a.example>")
        #expect(text("<textarea>\("\nb")</textarea>") == "<textarea>\n\nb</textarea>")
        #expect(text("data=\("a:b c"), it's \("a:b")") == "data=a:b c, it's a:b")
    }

    @Test func `markup, numbers and lists are added as they are`() {
        let missing: HTML? = nil
        let list: HTML = "<ul>\(["a", "<"].map { "<li>\($0)</li>" })\(missing)\(if: false, "<hr>")</ul>"
        #expect(list.text == "<ul><li>a</li><li>&#60;</li></ul>")
        #expect(text("\(1) \(Int64(-2)) \(1.5) \(Decimal(3))") == "1 -2 1.5 3")
    }

    @Test(arguments: ["javascript:x()", " JaVa\tScript:x()", "\u{1}javascript:x()", "data:text/html,x", "vbscript:x"])
    func `a URL that could run a script is replaced`(url: String) {
        #expect(text("<a HREF = \"\(url)\">a</a>") == "<a HREF = \"about:invalid\">a</a>")
        #expect(text("<form action=\(url)>") == "<form action=about:invalid>")
        #expect(text("<!-- it's --><a title='>' href='\("\(url)" as HTML)'>").hasSuffix("href='about:invalid'>"))
        #expect(text("class='a' href='\(url)'") == "class='a' href='about:invalid'")
        #expect(text("<script>a<'</script><img src='\(url)'>").hasSuffix("src='about:invalid'>"))
    }

    @Test func `parts do not add up to another kind of URL`() {
        #expect(text("<a href='\("java")\("script:x()")'>") == "<a href='about:invalid'>")
        #expect(text("<a href='\("javascript"):x()'>") == "<a href='about:invalid'>")
        #expect(text("<a href='/\("")/\("other.example")'>") == "<a href='about:invalid'>")
        #expect(text("<a href='/\("/other.example")'>") == "<a href='/%2Fother.example'>")
    }

    @Test func `a whole URL is kept, and a part of one is percent-encoded`() {
        for url in ["https://a.example/?b=c:d", "/a:b", "mailto:a@b.example", "#top", "a/b", ""] {
            #expect(text("<a href='\(url)'>") == "<a href='\(url)'>")
        }
        #expect(text("<a href='/tags/\("c#")?q=\("a&b c")'>") == "<a href='/tags/c%23?q=a%26b%20c'>")
    }

    @Test func `text does not become code`() {
        #expect(text("<script>f('\("\\');<")')</script>") == #"<script>f('\u005c\u0027\u0029\u003b\u003c')</script>"#)
        #expect(text("<a onclick=\"f('\("'")')\">") == #"<a onclick="f('\u0027')">"#)
        #expect(text("<p style='color: \("#fff;a:b")'>") == #"<p style='color: #fff\3b a\3a b'>"#)
        #expect(text("<iframe srcdoc='\("<")'>") == "<iframe srcdoc='&#38;#60;'>")
        #expect(text("<input \("checked") \("onfocus=x()")>") == "<input checked >")
    }

    @Test func `a redirect stays on the site`() {
        let foreign = [
            "https://a.example", "//a.example", "/\\a.example", "a.example", "",
            "/" + String(repeating: "a", count: 2_048),
        ]
        for target in foreign { #expect(Response.seeOther(target, fallback: "/home").headers[.location] == "/home") }
        #expect(Response.seeOther("/é ?a=%20#b").headers[.location] == "/%C3%A9%20?a=%20#b")
        #expect(Response.seeOther("/\t/a.example\r\n").headers[.location] == "/%09/a.example%0D%0A")
    }

    @Test func `a policy gains sources`() throws {
        let policy = PagePolicy.standard.allowing("https://a.example", in: "frame-ancestors").allowing(script: "f()")
        let text = try #require(Response.html("", policy: policy).headers[.contentSecurityPolicy])
        #expect(text.contains("; frame-ancestors https://a.example; script-src 'self' 'sha256-"))
        #expect(!text.contains("frame-ancestors 'none'"))
    }
}
