import ApusApp

extension StoreRequest {
    func form(_ action: String, class style: String = "stack", _ content: HTML) -> HTML {
        "<form class='\(style)' method='post' action='\(action)'>\(StoreParts.hidden("csrf", csrfToken))\(content)</form>"
    }

    /// Returns a labelled input. After a rejection it has the submitted text, unless that is a password, and its error.
    ///
    /// - Parameters:
    ///   - name: unique on the page, and equal to the name of the field in the API's errors.
    ///   - type: the type of the input, or `textarea`.
    func field(
        _ label: String, _ name: String, type: String = "text", value: String = "", hint: String? = nil,
        _ attributes: HTML = "required"
    ) -> HTML {
        let text: String = type == "password" ? "" : isPost ? self[name] : value
        let error: String? = problem?.fieldErrors[name]
        let note: HTML? = (error ?? hint).map { "<small id='\(name)-note'>\($0)</small>" }
        let common: HTML = """
            id='\(name)' name='\(name)' dir='auto' \(attributes)\(if: note != nil, " aria-describedby='\(name)-note'")\
            \(if: error != nil, " aria-invalid='true' autofocus")
            """
        let input: HTML =
            type == "textarea"
            ? "<textarea \(common)>\n\(text)</textarea>" : "<input type='\(type)' \(common) value='\(text)'>"
        return "<div class='field'><label for='\(name)'>\(label)</label>\(input)\(note)</div>"
    }

    /// Returns the links to the first and the next page of a list.
    ///
    /// - Parameter path: the URL of the first page, with its filters.
    func pager(_ path: String, next cursor: String?) -> HTML {
        let first: HTML? = self["cursor"].isEmpty ? nil : StoreParts.button("First page", to: path)
        let next: HTML? = cursor.map {
            "<a class='button' rel='next' href='\(FormFields.url(path, ["cursor": $0]))'>Next page</a>"
        }
        return "\(if: first != nil || next != nil, "<nav class='pager' aria-label='Pages'>\(first)\(next)</nav>")"
    }
}
