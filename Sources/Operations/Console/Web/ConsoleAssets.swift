/// The static files, compiled in so that `apus` stays one file.
enum ConsoleAssets {
    static let all = [
        ("/console.css", "text/css", style), ("/live.js", "text/javascript", live),
        ("/continue.js", "text/javascript", continuing), ("/icon.svg", "image/svg+xml", icon),
    ]

    static let icon: HTML = """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" aria-hidden="true">
        <rect width="32" height="32" rx="8" fill="#3558d4"/>
        <path fill="#fff" d="M16 6q2 1 2 4 8 1 11 11-5-6-11-6l-.6 5 2 7-3.4-4-3.4 4 2-7-.6-5q-6 0-11 6 3-10 11-11 0-3 2-4z"/></svg>
        """

    /// Submits the form of a bulk action that has more to do.
    static let continuing: HTML = """
        document.getElementById("bulk").submit();
        """

    /// Updates only the nodes that differ, to preserve the focus, scroll positions and expanded sections.
    static let live: HTML = """
        const pause = document.getElementById("pause"), timeoutMilliseconds = 15000;
        let isPaused = false;
        function update(shown, fresh) {
          if (shown.isEqualNode(fresh)) return;
          if (shown.nodeName !== fresh.nodeName || shown.nodeType !== Node.ELEMENT_NODE) return shown.replaceWith(fresh);
          for (const name of shown.getAttributeNames()) {
            if (name !== "open" && !fresh.hasAttribute(name)) shown.removeAttribute(name);
          }
          for (const { name, value } of fresh.attributes) shown.setAttribute(name, value);
          const old = [...shown.childNodes], next = [...fresh.childNodes];
          next.forEach((node, index) => index < old.length ? update(old[index], node) : shown.append(node));
          old.slice(next.length).forEach(node => node.remove());
        }
        async function refresh() {
          const response = await fetch(location.href, { signal: AbortSignal.timeout(timeoutMilliseconds) });
          if (!response.ok) throw new Error(response.statusText);
          const fresh = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("content");
          if (!isPaused) update(document.getElementById("content"), fresh);
        }
        async function follow() {
          if (!document.hidden && !isPaused && getSelection().isCollapsed) {
            document.getElementById("stale").hidden = await refresh().then(() => true, () => false);
          }
          setTimeout(follow, pause.dataset.milliseconds);
        }
        pause.hidden = false;
        function setPaused(value) {
          pause.textContent = (isPaused = value) ? "Resume" : "Pause";
          if (!isPaused) document.querySelectorAll(".log [open]").forEach(line => line.open = false);
        }
        pause.onclick = () => setPaused(!isPaused);
        // New log lines would replace the one that is being read.
        document.addEventListener("toggle", event => event.target.matches(".log > [open]") && setPaused(true), true);
        setTimeout(follow, pause.dataset.milliseconds);
        """
}
