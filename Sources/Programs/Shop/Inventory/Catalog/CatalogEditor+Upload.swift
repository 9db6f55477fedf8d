import ApusApp
import ApusCSV
import ApusShopImport
import ApusText
import HTTPTypes
import NIOCore

extension CatalogEditor {
    private static let parameters: [String] = [
        "dry_run", "decimal", "ignore_currency", "column", "default_stock", "local_share", "encoding",
    ]

    /// Adds the route that imports a product file.
    func addImport(for merchants: Audience, in app: ComponentContext) {
        app.configure("POST /admin/products/import", maxBodyBytes: ImportSettings.maxFileBytes)
        app.router(for: merchants).post("/admin/products/import") { request, _ -> Response in
            // Browsers and curl label CSV with many types, so only those that certainly wrap it are rejected.
            if let type = request.headers[.contentType], type.hasPrefix("multipart/") || type.contains("json") {
                throw Problem.unsupportedMediaType(type, accepted: ["text/csv"])
            }
            let settings = try Self.settings(of: request)
            let dryRun = try Self.flag("dry_run", of: request)
            let encoding: TextEncoding = try Self.encoding(of: request)
            let bytes = Array(buffer: try await request.body.collect(upTo: ImportSettings.maxFileBytes))
            do {
                let csv = try CSVFile(bytes, encoding: encoding, option: "the parameter encoding")
                let file = try await read(csv, settings: settings)
                return try Response.json(try await apply(file: file, dryRun: dryRun))
            } catch let error as CSVError {
                throw Problem.unprocessable(ImportError(error).description)
            } catch let error as ImportError {
                throw Problem.unprocessable(error.description)
            }
        }
    }

    private static func settings(of request: Request) throws -> ImportSettings {
        // A misspelled dry_run must not change the catalog.
        for (name, _) in request.uri.queryParameters where !parameters.contains(String(name)) {
            throw Problem.badRequest("The parameters are \(parameters.joined(separator: ", ")).", field: String(name))
        }
        let decimal = try request.queryCode("decimal", ignoresEmpty: true)
        let mark = decimal.flatMap(DecimalMark.init)
        guard decimal == nil || mark != nil else {
            throw Problem.badRequest("\"decimal\" must be point or comma.", field: "decimal")
        }
        let stock = try request.queryNumber("default_stock", in: 0...Int(CatalogProduct.maxStock), ignoresEmpty: true)
        return ImportSettings(
            decimalMark: mark, ignoresCurrency: try flag("ignore_currency", of: request),
            columns: try request.queryValues("column"), defaultStock: stock.map { Int64($0) },
            setsLocalShare: try flag("local_share", of: request), isRequest: true)
    }

    private static func encoding(of request: Request) throws -> TextEncoding {
        guard let name = try request.queryCode("encoding") else { return .utf8 }
        do {
            return try TextEncoding.named(name)
        } catch {
            throw Problem.badRequest("The request names an \(error).", field: "encoding")
        }
    }

    private static func flag(_ name: String, of request: Request) throws -> Bool {
        switch try request.queryCode(name, ignoresEmpty: true)?.lowercased() {
        case nil: return !request.uri.queryParameters.getAll(name).isEmpty
        case "true", "1": return true
        case "false", "0": return false
        default: throw Problem.badRequest("\"\(name)\" must be true or false.", field: name)
        }
    }
}
