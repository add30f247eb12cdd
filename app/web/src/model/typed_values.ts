// Typed commands and replies in the JSON of a record: docs/internals/trace_format.md.

import { indentJson } from "../format";

/** A pattern for a string of JSON. */
export const jsonString = String.raw`"(?:[^"\\\n]|\\.)*"`;
const typedValue = String.raw`\{"typed":${jsonString}(?:,"keys":\[(?:${jsonString},?)*\])?(?:,"abridged":${jsonString})?\}`;
const commandOrReply = new RegExp(String.raw`(?<="command":)\[${jsonString},${typedValue}\]|${typedValue}`, "g");

/** Indents the content of a record. A typed command or reply is one line, as the other tools print it. */
export function indentContent(json: string): string {
  const placeholder = "\0"; // JSON escapes it
  const lines: string[] = [];
  const rest = json.replace(commandOrReply, (found) => {
    const parsed = JSON.parse(found);
    lines.push(Array.isArray(parsed) ? parsed[0] + parsed[1].typed : parsed.typed);
    return placeholder;
  });
  return indentJson(rest).replaceAll(placeholder, () => lines.shift()!);
}
