// Keyboard shortcuts.

export interface Shortcut {
  keys: string[];
  label: string;
  action: (event: KeyboardEvent) => void;
}

/** A menu with the focus keeps these. All other shortcuts work there too. */
const menuKeys = ["ArrowUp", "ArrowDown", " "];

/** Many layouts type a symbol such as `[` with Option, or with AltGr, which Windows reports as Ctrl and Alt. */
function isForBrowser({ key, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean {
  return metaKey || (altKey ? !/^[^\w ]$/.test(key) : ctrlKey);
}

export function bindShortcuts(shortcuts: Shortcut[]): void {
  const byKey = new Map(shortcuts.flatMap((shortcut) => shortcut.keys.map((key) => [key, shortcut.action] as const)));
  document.addEventListener("keydown", (event) => {
    const target = event.target as HTMLElement;
    const isTyping = target.matches("input, textarea") || (target.matches("select") && menuKeys.includes(event.key));
    if (isTyping || isForBrowser(event) || document.querySelector("dialog[open]")) return;
    // Space and Enter activate the focused button.
    if (target.matches("button") && (event.key === " " || event.key === "Enter")) return;
    const action = byKey.get(event.shiftKey && event.key.startsWith("Arrow") ? `Shift+${event.key}` : event.key);
    if (!action) return;
    event.preventDefault();
    action(event);
  });
}

export function renderHelp(table: HTMLTableElement, shortcuts: Shortcut[]): void {
  const names: Record<string, string> = { " ": "space", ArrowLeft: "←", ArrowRight: "→", ArrowUp: "↑", ArrowDown: "↓" };
  for (const shortcut of shortcuts) {
    const row = table.insertRow();
    const cell = row.insertCell();
    shortcut.keys.forEach((key) => {
      const kbd = document.createElement("kbd");
      kbd.textContent = key.split("+").length === 2 && key !== "+" ? key.split("+").map((part) => names[part] ?? part).join(" ") : (names[key] ?? key);
      cell.append(kbd, " ");
    });
    row.insertCell().textContent = shortcut.label;
  }
}
