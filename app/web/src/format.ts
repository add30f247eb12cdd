// Human-readable times and numbers.

/** `12.345678 s`, with the same precision as the command-line tools. */
export function formatTime(ns: number): string {
  return `${(Math.ceil(ns) / 1e9).toFixed(6)} s`;
}

/** `12.3 µs`, `4.56 ms` */
export function formatDuration(ns: number): string {
  const n = Math.abs(ns);
  if (n < 1e3) return `${Math.trunc(ns)} ns`;
  if (n < 1e6) return `${(ns / 1e3).toFixed(1)} µs`;
  return n < 1e9 ? `${(ns / 1e6).toFixed(2)} ms` : `${(ns / 1e9).toFixed(3)} s`;
}

/** Rounds to three significant digits. */
export function formatRoughDuration(ns: number): string {
  const [unit, size] = ns < 1e6 ? ["µs", 1e3] : ns < 1e9 ? ["ms", 1e6] : ["s", 1e9];
  return `${Number((ns / (size as number)).toPrecision(3))} ${unit}`;
}

/** Keys and values can be long and random, so their beginning identifies them. */
export function abbreviate(text: string, length = 9): string {
  return text.length > length ? `${text.slice(0, length - 1)}…` : text;
}

/** Cuts the long names to a part that tells them apart. That tends to be their end. */
export function shortNames(names: string[], length: number): string[] {
  const partFrom = (start: number) => (name: string) =>
    start === 0 ? abbreviate(name, length) : start + length > name.length ? `…${name.slice(1 - length)}` : `…${name.slice(start, start + length - 2)}…`;
  const starts = [Infinity, ...Array(Math.max(0, ...names.map((name) => name.length))).keys()];
  const numbered = (name: string, i: number) => `${abbreviate(name, length - String(i + 1).length)}${i + 1}`;
  const shortened = (cut: typeof numbered) => names.map((name, i) => (name.length <= length ? name : cut(name, i)));
  return shortened(starts.map(partFrom).find((cut) => new Set(shortened(cut)).size === names.length) ?? numbered);
}

/** Indents JSON without parsing it, so that a truncated message is indented too, and large numbers stay exact. */
export function indentJson(json: string): string {
  const maxDepth = 12;
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.max(0, Math.min(depth, maxDepth)))}`;
  return json.trim().replace(/"(?:[^"\\]|\\.)*"?|\{\}|\[\]|[{[]\s*|[}\]]|[,:]\s*/g, (token) => {
    if (token[0] === '"' || token === "{}" || token === "[]") return token;
    if (token[0] === ":") return ": ";
    depth += "{[".includes(token[0]) ? 1 : token[0] === "," ? 0 : -1;
    return "}]".includes(token) ? newLine() + token : token[0] + newLine();
  });
}

export function formatCount(n: number): string {
  return n.toLocaleString("en").replaceAll(",", " ");
}

/** `1.4 MB`, in powers of 1024 like INFO. */
export function formatBytes(n: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  const unit = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${Number((n / 1024 ** unit).toPrecision(3))} ${units[unit]}`;
}
