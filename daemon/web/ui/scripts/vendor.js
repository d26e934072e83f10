// Copies the libraries that package.json pins into static/third_party. Run it with `npm ci && npm run vendor`.
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";

const modules = new URL("../node_modules/", import.meta.url);
const destination = new URL("../static/third_party/", import.meta.url);

// For each package, the name of each copy and the file that it comes from.
const libraries = {
  preact: { "preact.js": "dist/preact.mjs", "hooks.js": "hooks/dist/hooks.mjs" },
  htm: { "htm.js": "dist/htm.mjs" },
  "lucide-static": {},

  "markdown-it": { "markdown-it.js": "dist/browser/markdown-it.esm.min.mjs" },
  // The legacy build also runs on phones that are a few years old.
  "pdfjs-dist": {
    "pdf.js": "legacy/build/pdf.min.mjs",
    "pdf.worker.js": "legacy/build/pdf.worker.min.mjs",
    "pdf.viewer.js": "legacy/web/pdf_viewer.mjs",
    "pdf.viewer.css": "legacy/web/pdf_viewer.css",
  },

  photoswipe: { "photoswipe.js": "dist/photoswipe.esm.min.js", "photoswipe.css": "dist/photoswipe.css" },

  "tus-js-client": { "tus.js": "dist/tus.min.js" },
};

// What the builds of pdf.js, markdown-it and tus-js-client contain, according to their banners and source maps. Only
// the licenses are copied, and package.json lists core-js and buffer for nothing else.
const bundled = `
  core-js
  entities linkify-it mdurl punycode.js uc.micro
  base64-js buffer ieee754 js-base64 querystringify requires-port url-parse`;

// What pdf.js loads for some documents, with the licenses: the character maps of East Asian fonts, the decoders for
// scans, and the two standard fonts that a system's own cannot replace.
const pdfData = { cmaps: /./, wasm: /(jbig2|openjpeg)(\.wasm)?$/i, standard_fonts: /Symbol|Dingbats|LICENSE_FOXIT/ };

// tsc reads these in place of the copies, and so finds the types in the packages.
const declarations = {
  preact: 'export * from "preact";',
  hooks: 'export * from "preact/hooks";',
  htm: 'export { default } from "htm";',
  photoswipe: 'export { default } from "photoswipe";',
  tus: "export {};",
  lucide: "declare const icons: Record<string, [string, Record<string, string>][]>;\nexport default icons;",
};

// The icons that the pages use, by their names in Lucide.
const icons = `
  arrow-up bell chevron-left chevron-right circle-check clock copy download ellipsis-vertical
  file file-plus file-text film folder folder-input folder-plus git-compare-arrows
  hard-drive headphones house image info laptop link lock log-out menu
  pause pencil play plus refresh-cw rotate-ccw search settings smartphone stethoscope
  trash triangle-exclamation-point upload users wifi-off x`;

/** @param {string} path */
const read = (path) => readFileSync(new URL(path, modules), "utf8");
/** @type {(name: string, text: string) => void} */
const write = (name, text) => writeFileSync(new URL(name, destination), text);

/**
 * A browser cannot resolve a package's name, and source maps are not copied.
 * @param {string} text
 */
function forBrowser(text) {
  const resolved = text.replace(/from\s*"preact"/, 'from"./preact.js"');
  return resolved.replace(/^\/\/# sourceMappingURL=.*\n?/m, "");
}

function iconModule() {
  const nodes = JSON.parse(read("lucide-static/icon-nodes.json"));
  const names = icons.trim().split(/\s+/);
  const lines = names.map((name) => {
    if (!nodes[name]) throw new Error(`Lucide has no icon called ${name}`);
    return `  "${name}": ${JSON.stringify(nodes[name])},\n`;
  });
  return `// A subset of Lucide. See LICENSES.txt.\nexport default {\n${lines.join("")}};\n`;
}

/** @param {string} library */
function license(library) {
  const { version } = JSON.parse(read(`${library}/package.json`));
  return `${library} ${version}\n\n${read(`${library}/LICENSE`)}`;
}

/** @param {string} library */
function bundledLicense(library) {
  const file = readdirSync(new URL(library, modules)).find((name) => name.startsWith("LICENSE"));
  return `${library}, as part of a library above\n\n${read(`${library}/${file}`)}`;
}

function copyPDFData() {
  mkdirSync(new URL("pdf/", destination));
  for (const [directory, wanted] of Object.entries(pdfData)) {
    const source = new URL(`pdfjs-dist/${directory}/`, modules);
    for (const name of readdirSync(source)) {
      if (wanted.test(name)) copyFileSync(new URL(name, source), new URL(`pdf/${name}`, destination));
    }
  }
}

rmSync(destination, { recursive: true, force: true });
mkdirSync(destination);
for (const [library, files] of Object.entries(libraries)) {
  for (const [name, source] of Object.entries(files)) write(name, forBrowser(read(`${library}/${source}`)));
}
for (const [name, text] of Object.entries(declarations)) write(`${name}.d.ts`, `${text}\n`);
copyPDFData();
write("lucide.js", iconModule());
const licenses = [...Object.keys(libraries).map(license), ...bundled.trim().split(/\s+/).map(bundledLicense)];
write("LICENSES.txt", licenses.join("\n----\n\n"));
