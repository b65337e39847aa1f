/** Isolates the MySQL package in a module, so that it is loaded only when needed. */
export { createPool } from "npm:mysql2@3.27.0/promise";
