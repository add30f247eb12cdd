// The explanation of a run. Each sentence leads to the event that shows it.

import type { Header, Sentence } from "../model/pack";
import { element, find } from "./dom";

export function renderFindings({ facts, findings, source, grades }: Header, jumpTo: (sentence: Sentence) => void): void {
  const itemOf = (sentence: Sentence) => {
    const { text, row } = sentence;
    const item = element("li", "", row < 0 ? text : "");
    if (row < 0) return item;
    const link = item.appendChild(element("a", "", text));
    link.href = "#";
    link.addEventListener("click", (event) => {
      event.preventDefault();
      jumpTo(sentence);
    });
    return item;
  };
  find("#findings").hidden = facts.length + findings.length + grades.length === 0;
  find("#facts").append(...facts.map(itemOf));
  find("#rules").hidden = findings.length === 0;
  find("#rules ul").append(...findings.map(itemOf));
  find("#source").hidden = source === "";
  find("#source pre").textContent = source;
  find("#grades").hidden = grades.length === 0;
  find("#grades ul").append(...grades.map((text) => element("li", "", text)));
}
