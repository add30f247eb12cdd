// Generates reports from seeded simulator runs.

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { Trace } from "../src/model/trace";

export const programs = resolve(process.env.TROUPE_BIN ?? "../../build/release/bin");
const folder = join(tmpdir(), `troupe-page-${process.getuid!()}`);

const run = (program: string, ...args: string[]) => execFileSync(join(programs, program), args, { stdio: ["ignore", "ignore", "inherit"] });

/** Ignores a failing grade (exit status 1), but throws on other errors. */
export const simulate = (...args: string[]) => {
  try {
    run("troupe-sim", ...args);
  } catch (error) {
    if ((error as { status?: number }).status !== 1) throw error;
  }
};

export interface Report {
  url: string;
  trace: string;
  /** The records, without the header. */
  records: Record<string, any>[];
}

export function makeReport(trace: string): Report {
  const page = trace.replace(/\.jsonl$/, ".html");
  run("troupe-trace", "html", trace, "-o", page);
  const lines = readFileSync(trace, "utf8").trim().split("\n").slice(1);
  return { url: `file://${page}`, trace, records: lines.map((line) => JSON.parse(line)) };
}

/** Reads a page as the viewer does. */
export function modelOf(report: Pick<Report, "url">): Promise<Trace> {
  const html = readFileSync(new URL(report.url), "utf8");
  return Trace.read((name) => new RegExp(`id="${name}">([^<]*)<`).exec(html)![1]);
}

export function runScenario(scenario: string, seed: number): Report {
  mkdirSync(folder, { recursive: true });
  const trace = join(folder, `${basename(scenario, ".json")}-${seed}.jsonl`);
  simulate(scenario, "--seed", String(seed), "--trace", trace);
  if (!existsSync(trace)) throw new Error(`${scenario} wrote no trace file`);
  return makeReport(trace);
}

export function temporaryFile(name: string, text: string): string {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** @param command  ends with the option that takes the trace's path */
export function recordedReport(name: string, command: string): Report {
  mkdirSync(folder, { recursive: true });
  const [program, ...args] = command.split(" ");
  const trace = join(folder, `${name}.jsonl`);
  run(program, ...args, trace);
  return makeReport(trace);
}

/** Runs a test case of test/app/user_tests.cpp. */
export function reportOfUserTest(name: string): Report {
  mkdirSync(folder, { recursive: true });
  const traces = mkdtempSync(join(folder, "user-"));
  execFileSync(join(programs, "user_tests"), [`-tc=${name}`], { env: { ...process.env, TROUPE_TRACE_DIR: traces } });
  return makeReport(join(traces, readdirSync(traces)[0]));
}

/** Runs the simulator in a new directory, and returns the URL of the last page that it leaves.
 * @param program  relative to the repository. It appears in the directory as the value of `--replica` */
export function pageOfFailure(program: string, command: string): string {
  const args = command.split(" ");
  mkdirSync(folder, { recursive: true });
  const cwd = mkdtempSync(join(folder, "failure-"));
  symlinkSync(resolve("../..", program), join(cwd, args[args.indexOf("--replica") + 1]));
  const { stdout, stderr } = spawnSync(join(programs, "troupe-sim"), args, { cwd, encoding: "utf8" });
  const page = [...stdout.matchAll(/^ *page: +(\S+)/gm)].at(-1)?.[1];
  if (!page) throw new Error(`troupe-sim ${command} left no page:\n${stdout}${stderr}`);
  return `file://${join(cwd, page)}`;
}

/** Writes a trace by hand. The records get ids unless they have one. */
export function writeReport(name: string, header: object, records: object[]): Report {
  mkdirSync(folder, { recursive: true });
  const trace = join(folder, `${name}.jsonl`);
  const lines = [{ event: "header", format: 4, program: "0", mode: "virtual", began: 0, ...header }, ...records.map((record, i) => ({ id: i + 1, ...record }))];
  writeFileSync(trace, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  return makeReport(trace);
}

/** Copies a trace with one line changed, to simulate a bug without building a mutant. */
export function corrupt(original: Report, name: string, change: (line: string, record: Record<string, any>) => string | undefined): Report {
  const [header, ...lines] = readFileSync(original.trace, "utf8").trimEnd().split("\n");
  let done = false;
  const corrupted = lines.map((line, i) => {
    const replacement = done ? undefined : change(line, original.records[i]);
    done ||= replacement !== undefined;
    return replacement ?? line;
  });
  if (!done) throw new Error("no matching record to corrupt");
  const trace = join(folder, `${name}.jsonl`);
  writeFileSync(trace, `${[header, ...corrupted].join("\n")}\n`);
  return makeReport(trace);
}

/** One replica applies a different entry from the others. */
export const withWrongEntry = (original: Report) =>
  corrupt(original, "wrong-entry", (line, r) => {
    const entry = r.type === "committed" && r.replica === "0001" ? r.content.entries[0] : undefined;
    return entry?.index > 100 && entry.payload.command ? line.replace(entry.payload.command[2], "BAD") : undefined;
  });

/** A client reads a value that was never written. */
export const withWrongReply = (original: Report) =>
  corrupt(original, "wrong-reply", (line, r) => {
    const reply = r.type === "send_reply" && r.begin > 20e9 ? r.content.reply.result : undefined;
    return reply ? line.replace(JSON.stringify(reply), JSON.stringify("STALE")) : undefined;
  });
