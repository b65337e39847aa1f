import assert from "node:assert/strict";
import { SERVICE_ERROR, withoutSecrets } from "./redaction.ts";

const logged = (reason: string, password: string) =>
  withoutSecrets(reason, { user: "", password, token: "", nkey: "", signature: "" });

Deno.test("a quoted password is redacted, and no gap in other text reveals one", () => {
  const late = "Authorization callout response not received in time";
  for (const password of ["p", "time", "response"]) assert.equal(logged(late, password), late);
  assert.equal(logged(`${SERVICE_ERROR}no error`, "error"), `${SERVICE_ERROR}no [REDACTED]`);
  assert.equal(logged(`${SERVICE_ERROR}password=p`, "p"), `${SERVICE_ERROR}password=[REDACTED]`);
  assert.equal(logged(`${SERVICE_ERROR}%22long s3cret`, "long s3cret"), `${SERVICE_ERROR}%22[REDACTED]`);
});
