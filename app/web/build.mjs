// Bundles each page into a single HTML file, or bundles and runs the tests.
//   node build.mjs pages FOLDER     writes viewer.html, with a placeholder for the trace, play.html and live.html
//   node build.mjs test [PATTERN]   runs test/*.test.ts
//   node build.mjs run FILE ...     runs test/FILE

import { build } from "esbuild";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = dirname(fileURLToPath(import.meta.url));
process.chdir(root);

async function bundle(entry, extra = {}) {
  const result = await build({
    entryPoints: [entry], bundle: true, minify: true, write: false, target: "es2022", charset: "ascii", metafile: true,
    legalComments: "none", logLevel: "error", ...extra,
  });
  return { text: result.outputFiles[0].text.trim(), inputs: Object.keys(result.metafile.inputs) };
}

/** The licence texts of the bundled packages, which must ship with the page. */
function licencesOf(inputs) {
  const names = inputs.map((i) => /node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(i)?.[1]).filter(Boolean);
  return [...new Set(names)].sort().map((name) => {
    const folder = join("node_modules", name);
    const file = ["LICENSE", "LICENSE.md", "license"].map((f) => join(folder, f)).find(existsSync);
    const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    return `${name} ${version}\n\n${readFileSync(file, "utf8").trim()}\n`;
  }).join("\n");
}

/** @param folder  contains page.html, main.ts and style.css */
async function page(folder, path) {
  const script = await bundle(join(folder, "main.ts"));
  const style = await bundle(join(folder, "style.css"));
  const parts = {
    "/*STYLE*/": style.text,
    "/*SCRIPT*/": script.text.replaceAll("</script", "<\\/script"),
    "/*LICENCES*/": `\n${licencesOf(script.inputs)}`,
  };
  const text = readFileSync(join(folder, "page.html"), "utf8").replaceAll(/\/\*(STYLE|SCRIPT|LICENCES)\*\//g, (placeholder) => parts[placeholder]);
  // The page is embedded in C++ source, so it must be ASCII.
  writeFileSync(path, text.replaceAll(/[^\x00-\x7f]/gu, (c) => `&#x${c.codePointAt(0).toString(16)};`));
}

/** Bundles test/NAME for Node.js and returns the output path. */
async function compile(name) {
  const out = join("node_modules", ".tests");
  mkdirSync(out, { recursive: true });
  const { text } = await bundle(join("test", name), { platform: "node", format: "esm", minify: false, packages: "external" });
  const file = join(out, name.replace(/\.ts$/, ".mjs"));
  writeFileSync(file, text);
  return file;
}

function node(...args) {
  process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
}

async function test(pattern = "") {
  const names = readdirSync("test").filter((n) => n.endsWith(".test.ts") && n.includes(pattern));
  const files = [];
  for (const name of names) files.push(await compile(name));
  node("--test", "--test-reporter=spec", ...files);
}

const [command, ...rest] = process.argv.slice(2);
if (command === "pages") {
  await page("src", join(rest[0], "viewer.html"));
  await page("src/live", join(rest[0], "live.html"));
  await page("src/play", join(rest[0], "play.html"));
} else if (command === "test") await test(rest[0]);
else if (command === "run") node(await compile(rest[0]), ...rest.slice(1));
else throw new Error("expected a command: pages, test or run");
