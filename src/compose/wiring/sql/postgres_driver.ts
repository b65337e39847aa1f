/** Isolates the PostgreSQL package in a module, so that it is loaded only when needed. */
export { default } from "npm:pg@8.23.1";
