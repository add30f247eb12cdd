// The explanation of a failure. Each sentence leads to the event that shows it.

import type { Finding } from "../model/pack";
import { element, find } from "./dom";

export function renderFindings(findings: Finding[], jumpTo: (row: number) => void): void {
  find("#findings").hidden = findings.length === 0;
  for (const { text, row, is_guess } of findings) {
    const item = element("li", "", row < 0 ? text : "");
    if (row >= 0) {
      const link = item.appendChild(element("a", "", text));
      link.href = "#";
      link.addEventListener("click", (event) => {
        event.preventDefault();
        jumpTo(row);
      });
    }
    find(is_guess ? "#guesses ul" : "#facts").append(item);
  }
  find("#guesses").hidden = !findings.some((finding) => finding.is_guess);
}
