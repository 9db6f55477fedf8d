import Foundation

enum QueryResponse {
    static func values(in body: Data, status: Int) throws(DeploymentError) -> [Double] {
        let response = (try? JSONSerialization.jsonObject(with: body)) as? [String: Any]
        guard let data = response?["data"] as? [String: Any], response?["status"] as? String == "success" else {
            let reason = response?["error"] as? String ?? "status \(status), and not a response of /api/v1/query"
            throw DeploymentError(.failed, "the query failed: \(reason)")
        }
        let (kind, result) = (data["resultType"] as? String ?? "nothing", data["result"] as? [Any] ?? [])
        guard ["scalar", "vector"].contains(kind) else {
            throw DeploymentError(.failed, "the query gives a \(kind), not a number or an instant vector")
        }
        let samples = kind == "scalar" ? [result] : result.map { ($0 as? [String: Any])?["value"] as? [Any] ?? [] }
        return samples.map { ($0.last as? String).flatMap { Double($0) } ?? .nan }
    }
}
