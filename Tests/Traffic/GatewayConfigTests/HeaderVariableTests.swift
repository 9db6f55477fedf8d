import ApusDocuments
import ApusGateway
import ApusGatewayConfig
import Foundation
import TestSupport
import Testing

struct HeaderVariableTests {
    @Test func `variables in the native format have the names of nginx`() async throws {
        let api = try await Backend("api")
        let policy = """
            routes:
              - to: api
                path: /a
                rewrite: /b
                requestHeaders:
                  set:
                    one: $request_method $scheme://$host$request_uri $uri ${arg_q}x $cookie_c $http_x_mine
                    x-forwarded-for: $remote_addr
                    copied: $http_x_real_ip
                    id: $request_id
                    text: 5$ $$5 $price $$host
                responseHeaders: {add: {id: $request_id, from: $upstream_addr $upstream_http_server}}
            """
        try await serve(policy, backends: [api]) { gateway async throws in
            let response = try await gateway.ask(
                "Shop.example:81/a/%0d%0a?q=1", "cookie: b=1; c=2", "X-Mine: $host", "x-real-ip: 6.6.6.6", "copied: 1")
            let seen = try #require(api.requests.first)
            #expect(seen["one"] == ["GET http://shop.example/a/%0d%0a?q=1 /a/%0d%0a 1x 2 $host"])
            #expect(seen["x-forwarded-for"] == ["127.0.0.1"] && seen["copied"].isEmpty)
            #expect(seen["text"] == ["5$ $$5 $price $host"])
            #expect(response.header("id")?.count == 32 && response.header("id") == seen["id"].first)
            #expect(response.header("from") == "127.0.0.1:\(api.port) backend")
            #expect(try await gateway.ask("/a").header("id") != response.header("id"))
        }
    }

    @Test func `Istio and the Gateway API have the variables of Envoy`() async throws {
        let api = try await Backend("api")
        let value = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% %REQ(:METHOD)% %REQ(none?X-Mine):2% %PROTOCOL% $host 5%"
        let service = """
            hosts: [one]
            http:
            - route: [{destination: {host: api}}]
              headers:
                request: {set: {a: '\(value)%', b: '%DOWNSTREAM_REMOTE_ADDRESS%', c: 't=%START_TIME(%s.%3f)%'}}
                response: {set: {a: '%RESPONSE_CODE% %RESP(server)%'}}
            """
        let filter = "{type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: a, value: '\(value)'}]}}"
        let route = "hostnames: [two]\nrules: [{backendRefs: [{name: api, port: 80}], filters: [\(filter)]}]"
        try await serve(istio("VirtualService", "it", service), object("HTTPRoute", "it", route), backends: [api]) {
            gateway async throws in
            #expect(try await gateway.ask("one", "x-mine: abc").header("a") == "200 backend")
            try await gateway.ask("two", "x-mine: abc")
            #expect(api.requests.map { $0["a"] } == Array(repeating: ["127.0.0.1 GET ab HTTP/1.1 $host 5%"], count: 2))
            #expect(api.requests[0]["b"].first?.wholeMatch(of: /127\.0\.0\.1:[1-9]\d+/) != nil)
            #expect(api.requests[0]["c"].first?.wholeMatch(of: /t=\d{10}\.\d{3}/) != nil)
        }
    }

    @Test func `values come from the environment`() async throws {
        let api = try await Backend("api")
        let policy = """
            routes:
              - to: 127.0.0.1:${env:APUS_TEST_UNSET:-\(api.port)}
                requestHeaders: {set: {a: '${env:PATH}', b: '${env:APUS_TEST_UNSET:-$host}'}}
              - {path: /text, respond: {body: '${env:PATH} $${env:PATH} ${PATH} $$'}}
            """
        let path = try #require(ProcessInfo.processInfo.environment["PATH"])
        try await serve(policy) { gateway async throws in
            try await gateway.ask("/")
            #expect(api.requests.map { $0["a"] + $0["b"] } == [[path, "$host"]])
            #expect(try await gateway.ask("/text").bodyText == path + " ${env:PATH} ${PATH} $$")
        }
    }

    @Test(arguments: [
        (
            "routes:\n- to: ${env:APUS_TEST_UNSET}",
            #"2: routes[0].to: the environment variable "APUS_TEST_UNSET" is not set"#
        ),
        (
            "routes: {to: a, requestHeaders: {add: {a: '${env:APUS_TEST_UNSET}'}}}",
            "1: routes.requestHeaders.add.a: the env"
        ),
        (
            istio(
                "VirtualService", "it", "http: [{directResponse: {status: 200}, headers: {request: {set: {a: '%X%'}}}}]"
            ),
            "5: spec.http[0].headers.request.set.a: %X% is not a supported variable"
        ),
    ])
    func `a missing variable is an error`(text: String, start: String) {
        let message = #expect(throws: PolicyError.self) { try configuration([text]) }?.description ?? ""
        #expect(message.hasPrefix("p.yaml:" + start))
    }

    @Test func `a check warns of what only looks like a variable`() throws {
        let read = try configuration(["routes: {to: a, requestHeaders: {set: {a: $remote_adr, b: '${KEY}', c: $5}}}"])
        #expect(read.warnings.count == 2)
    }
}
