// Tracks whether a control is being pressed. Drawing replaces the controls, and a browser reports no click if the
// element goes away between the press and the release.

let released = Promise.resolve();
let release = () => {};

function press({ target }: Event): void {
  if (!(target as Element).closest("button, #ring")) return;
  release();
  released = new Promise((done) => (release = done));
}

export function trackPresses(): void {
  addEventListener("pointerdown", (event) => event.button === 0 && press(event), true);
  addEventListener("keydown", (event) => event.key === " " && !event.repeat && press(event), true);
  // The click follows the release in the same task.
  for (const type of ["pointerup", "pointercancel", "contextmenu", "keyup", "blur"]) addEventListener(type, () => setTimeout(release));
}

/** Resolves once no control is pressed, and the last press has had its effect. */
export const afterPress = () => released;

/** Ignores the second click of a double click, which would meet the control that undoes the first. */
export const singleClick = (action: () => void) => (event: MouseEvent) => void (event.detail > 1 || action());
