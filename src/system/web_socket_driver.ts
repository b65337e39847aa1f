/** The package that reads and writes WebSocket frames. */
export { createWebSocketStream, extension, PerMessageDeflate, Receiver, Sender, WebSocketServer } from "npm:ws@8.23.4";
