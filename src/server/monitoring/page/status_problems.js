/** The status page's problems: one per line, with its remedy when the line is opened. */

import { byId, count, make } from "./status_text.js";

/** The lines that are shown before "more" is opened. */
const SHOWN = 5;

function problemsOf({ startup_problems: startup = [], findings, delivery_problems: delivery }) {
  const ranks = { error: 0, warning: 1, notice: 2 };
  return [
    ...startup,
    ...findings.map(({ level, about, cause, remedy }) => (
      { level, remedy, text: about === "server" || about === "cluster" ? cause : `${about}: ${cause}` }
    )),
    ...delivery.map((text) => ({ level: "warning", text, remedy: "The row of each has the cause and the remedy." })),
  ].sort((a, b) => ranks[a.level] - ranks[b.level]);
}

export function headlineOf(status) {
  const { health, more_findings: more } = status;
  if (health.level !== "warning") return health.text;
  const total = problemsOf(status).filter(({ level }) => level !== "notice").length + more;
  return total === 1 ? "1 problem needs attention" : `${count(total)} problems need attention`;
}

/** Reuses the elements, so that an opened line stays open while its figures change. */
export function showProblems(status) {
  const problems = problemsOf(status);
  const more = problems.length - SHOWN + status.more_findings;
  byId("problems").hidden = problems.length === 0;
  byId("more-problems").hidden = more <= 0;
  byId("more-problems").firstElementChild.textContent = `${count(more)} more`;
  const unlisted = status.more_findings === 0
    ? []
    : [{ level: "notice", text: 'The command "doctor" lists the rest.' }];
  fill(byId("first-problems"), problems.slice(0, SHOWN));
  fill(byId("other-problems"), [...problems.slice(SHOWN), ...unlisted]);
}

function fill(list, problems) {
  while (list.children.length > problems.length) list.lastChild.remove();
  problems.forEach(({ level, text, remedy = "" }, i) => {
    const item = list.children[i] ?? list.appendChild(make("details"));
    if (item.children.length === 0) item.append(make("summary"), make("p"));
    item.dataset.level = level;
    [`${level[0].toUpperCase()}${level.slice(1)}: ${text}`, remedy].forEach((content, part) => {
      if (item.children[part].textContent !== content) item.children[part].textContent = content;
    });
  });
}
