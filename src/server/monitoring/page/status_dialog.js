/** Form fields, and the dialog that precedes every change. */

import { reload } from "./status_address.js";
import { box, button, byId, make } from "./status_text.js";

/** `options` makes a select, and `rows` a text area. */
export function field(label, name, { options, ...properties } = {}) {
  const input = make(options ? "select" : properties.rows ? "textarea" : "input");
  for (const option of options ?? []) input.append(make("option", option));
  Object.assign(input, { name, autocomplete: "off", autocapitalize: "off", spellcheck: false }, properties);
  return box("label", properties.rows ? "whole" : "", make("span", label), input);
}

export const valuesOf = (form) => Object.fromEntries([...form.elements].map(({ name, value }) => [name, value]));

/** Returns what `describe` does, or nothing while the input is invalid. Submitting reports why. */
export function preview(describe, form) {
  try {
    return typeof describe === "function" ? describe(valuesOf(form)) : describe;
  } catch {
    return "";
  }
}

/** `show` sets the command. Its lines break between words, not after the dashes of a flag. */
export function commandBox() {
  const line = make("pre", "", { tabIndex: 0 });
  const element = box("div", "command", make("small", "The same on the command line"), line);
  const show = (text) => {
    element.hidden = text === "";
    line.replaceChildren(...text.split(/('?--[\w-]+)/).map((part, i) => i % 2 === 0 ? part : make("span", part)));
  };
  return Object.assign(element, { show, hidden: true });
}

/**
 * Passes the fields' values to `act`. If that fails, the dialog stays open and shows the error. `effect` says what the
 * action removes or changes, and `command` is its command line; both may be functions of the values.
 */
export function ask({ title, fields = [], effect = "", command = "", label, isDestructive = false, act }) {
  const dialog = byId("dialog");
  const [said, equal, problem] = [make("p"), commandBox(), make("p", "", { role: "alert" })];
  const submit = make("button", label, { className: isDestructive ? "primary danger" : "primary" });
  const cancel = Object.assign(button("Cancel", () => dialog.close()), { autofocus: fields.length === 0 });
  const form = box("form", "", make("h2", title), box("div", "fields", ...fields), said, equal, problem);
  form.append(box("div", "buttons", cancel, submit));
  form.oninput = () => {
    said.textContent = preview(effect, form);
    equal.show(preview(command, form));
  };
  form.onsubmit = async (event) => {
    event.preventDefault();
    submit.disabled = true;
    problem.textContent = "";
    try {
      await act(valuesOf(form));
      if (form.isConnected) dialog.close();
      reload();
    } catch (error) {
      problem.textContent = error.message;
    }
    submit.disabled = false;
  };
  form.oninput();
  open(title, form);
}

export function inform(title, ...parts) {
  open(title, make("h2", title), ...parts, box("div", "buttons", button("Close", () => byId("dialog").close())));
}

function open(title, ...parts) {
  const dialog = byId("dialog");
  dialog.close();
  dialog.ariaLabel = title;
  dialog.replaceChildren(...parts);
  dialog.showModal();
}

/** A button that opens a dialog. If `begin` cannot load what that needs, the error is shown instead. */
export function action(label, begin, className = "") {
  const onclick = async () => {
    try {
      await begin();
    } catch (error) {
      inform(label, make("p", error.message, { role: "alert" }));
    }
  };
  return Object.assign(button(label, onclick), { className });
}
