// Places text on the canvas where it covers no other text.

import type { Operation } from "../model/operations";
import type { Theme } from "./theme";

export const labelHeight = 11;
const font = "10px system-ui, sans-serif";

export interface Place {
  x: number;
  /** The middle of the text. */
  y: number;
  /** The part of the text that lies left of `x`. */
  align: number;
  /** Text that would pass this is not placed here. */
  right?: number;
}

export interface Style {
  colour: string;
  isBold?: boolean;
  /** Text on a solid bar needs no outline. */
  isOnBar?: boolean;
  /** What a click on the text chooses. */
  request?: Operation;
}

export class Labels {
  /** The text of each label, for those who cannot see the canvas. */
  readonly texts: string[] = [];
  private readonly taken: { left: number; right: number; top: number; bottom: number }[] = [];
  private readonly placed: { text: string; left: number; width: number; y: number; style: Style; font: string }[] = [];

  constructor(
    private readonly ctx: CanvasRenderingContext2D,
    private readonly width: number,
  ) {}

  reserve(left: number, top: number, width: number, height: number): void {
    this.taken.push({ left, right: left + width, top, bottom: top + height });
  }

  /** Takes the first free place. Returns false if there is none. */
  place(text: string, style: Style, places: Place[]): boolean {
    this.ctx.font = style.isBold ? `600 ${font}` : font;
    const { width } = this.ctx.measureText(text);
    for (const { x, y, align, right = this.width } of places) {
      const [left, top] = [x - align * width, y - labelHeight / 2];
      const isTaken = this.taken.some((t) => t.left < left + width + 3 && left - 3 < t.right && t.top < top + labelHeight && top < t.bottom);
      if (isTaken || left < 0 || left + width > right) continue;
      this.reserve(left, top, width, labelHeight);
      this.placed.push({ text, left, width, y, style, font: this.ctx.font });
      this.texts.push(text);
      return true;
    }
    return false;
  }

  /** The request whose label is at this point. */
  requestAt(px: number, py: number): Operation | undefined {
    return this.placed.find(({ left, width, y }) => px >= left && px <= left + width && Math.abs(py - y) <= labelHeight / 2)?.style.request;
  }

  /** Call last, so that no line crosses a label. */
  draw(theme: Theme): void {
    const { ctx } = this;
    ctx.save();
    Object.assign(ctx, { textBaseline: "middle", textAlign: "left", lineJoin: "round", strokeStyle: theme.background });
    for (const { text, left, y, style, font } of this.placed) {
      Object.assign(ctx, { font, fillStyle: style.colour, lineWidth: style.isBold ? 5 : 3.5 });
      if (!style.isOnBar) ctx.strokeText(text, left, y);
      ctx.fillText(text, left, y);
    }
    ctx.restore();
  }
}
