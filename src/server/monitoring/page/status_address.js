/** The URL holds the whole view, so that it can be shared: `#consumers?stream=ORDERS&text=refund`. It never acts. */

import { COLUMNS } from "./status_columns.js";

/** Without a list the server picks one. */
export function view() {
  const [name, query] = location.hash.slice(1).split(/\?(.*)/s);
  return { list: Object.hasOwn(COLUMNS, name) ? name : "default", query: new URLSearchParams(query) };
}

/** Returns the current address with other parameters. An empty value removes its parameter. */
export function addressWith(changes, list = view().list) {
  const { query } = view();
  for (const [name, value] of Object.entries(changes)) {
    if (value === "") query.delete(name);
    else query.set(name, value);
  }
  return `#${list}${query.size === 0 ? "" : `?${query}`}`;
}

/** Makes the page fetch everything that it shows again. */
export const reload = () => document.dispatchEvent(new Event("reload"));
