// Playback: advances the cursor at the selected speed.

import type { Timeline } from "./timeline";
import type { ViewStore } from "../view";
import { find } from "./dom";

const speeds = [0.0001, 0.001, 0.01, 0.1, 0.25, 0.5, 1, 2, 5, 10];

export class Player {
  private playing = false;
  private last = 0;
  private readonly button = find("#play");
  private readonly select = find<HTMLSelectElement>("#speed");

  constructor(
    private readonly store: ViewStore,
    private readonly timeline: Timeline,
  ) {
    for (const s of speeds) this.select.append(new Option(s >= 1 ? `${s}×` : `1/${Math.round(1 / s)}×`, String(s)));
    this.select.value = "1";
    this.button.addEventListener("click", () => this.toggle());
  }

  toggle(): void {
    this.playing = !this.playing;
    this.button.textContent = this.playing ? "❚❚" : "▶";
    this.button.setAttribute("aria-label", this.playing ? "Pause" : "Play");
    if (!this.playing) return;
    const [first, end] = this.timeline.fullRange();
    const { cursor } = this.store.current;
    this.store.set({ cursor: cursor >= end || cursor < first ? first : cursor, selected: -1, request: -1 });
    this.last = performance.now();
    requestAnimationFrame((now) => this.tick(now));
  }

  changeSpeed(by: 1 | -1): void {
    const at = speeds.indexOf(Number(this.select.value)) + by;
    this.select.value = String(speeds[Math.max(0, Math.min(speeds.length - 1, at))]);
  }

  private tick(now: number): void {
    if (!this.playing) return;
    const elapsed = (now - this.last) * 1e6 * Number(this.select.value);
    this.last = now;
    const end = this.timeline.fullRange()[1];
    const cursor = Math.min(this.store.current.cursor + Math.max(0, elapsed), end);
    this.store.set({ cursor });
    this.timeline.follow(cursor);
    if (cursor >= end) return this.toggle();
    requestAnimationFrame((next) => this.tick(next));
  }
}
