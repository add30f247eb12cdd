// Bundles each page into a single HTML file, or bundles and runs the tests.
//   node build.mjs page FOLDER FILE   bundles the sources in FOLDER
//   node build.mjs test FILE...       runs these tests
//   node build.mjs run FILE ...       runs a script with its arguments

import { build } from "esbuild";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

process.chdir(import.meta.dirname);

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

/** Bundles a file for Node.js and returns the output path. */
async function compile(name) {
  const out = "build"; // the test runner skips node_modules
  mkdirSync(out, { recursive: true });
  const { text } = await bundle(name, { platform: "node", format: "esm", minify: false, packages: "external" });
  const file = join(out, basename(name).replace(/\.ts$/, ".mjs"));
  writeFileSync(file, text);
  return file;
}

function node(...args) {
  process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
}

async function test(names) {
  const files = [];
  for (const name of names) files.push(await compile(name));
  node("--test", "--test-reporter=spec", ...files);
}

const [command, ...rest] = process.argv.slice(2);
if (command === "page") await page(rest[0], rest[1]);
else if (command === "test") await test(rest);
else if (command === "run") node(await compile(rest[0]), ...rest.slice(1));
else throw new Error("expected a command: page, test or run");
