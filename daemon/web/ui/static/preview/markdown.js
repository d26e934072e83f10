// Renders Markdown inside the sandboxed frame.

/**
 * @param {import("./frame.js").Host} host
 * @param {ArrayBuffer} content in UTF-8
 */
export async function render(host, content) {
  const { default: markdownIt } = await host.import("third_party/markdown-it.js");
  // The content of a template is inert, so it can be corrected before anything tries to load.
  const template = document.createElement("template");
  template.innerHTML = markdownIt({ html: false, linkify: true }).render(new TextDecoder().decode(content));
  for (const image of template.content.querySelectorAll("img")) {
    const source = image.getAttribute("src");
    if (!source?.startsWith("data:")) image.replaceWith(`[Image: ${image.alt || source}]`);
  }
  for (const link of template.content.querySelectorAll("a")) {
    if (!/^(https?|mailto):/i.test(link.getAttribute("href") ?? "")) link.replaceWith(...link.childNodes);
  }
  // markdown-it has no task lists.
  for (const { firstChild: start } of template.content.querySelectorAll("li, li > p:first-child")) {
    if (start instanceof Text) start.data = start.data.replace(/^\[ \] /, "☐ ").replace(/^\[x\] /i, "☑ ");
  }
  // The policy ignores the style attributes that align a table's columns.
  for (const cell of template.content.querySelectorAll("[style]")) {
    cell.className = cell.getAttribute("style")?.replace("text-align:", "") ?? "";
    cell.removeAttribute("style");
  }

  const main = Object.assign(document.createElement("main"), { className: "markdown" });
  main.append(template.content);
  document.body.append(main);
  new ResizeObserver(() => host.tell({ height: Math.ceil(main.getBoundingClientRect().height) })).observe(main);
}
