/** The package that reads and writes WebSocket frames. */
import { restoreEnvironment } from "./web_socket_environment.ts";
export * from "npm:ws@8.23.4";
export { useStatelessDeflate } from "./web_socket_deflate.ts";

restoreEnvironment();
