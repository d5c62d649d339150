/** The form for a caller's token, where the browser has no certificate that may read. */

import { h, type ComponentChild } from "preact";
import { signInWith } from "./api.ts";

function submit(event: SubmitEvent): void {
  event.preventDefault();
  signInWith((new FormData(event.currentTarget as HTMLFormElement).get("token") as string).trim());
}

/** @param why the server's refusal */
export function SignIn({ why }: { readonly why: string }): ComponentChild {
  return h(
    "form",
    { class: "card sign-in", onSubmit: submit },
    h("h2", {}, "Sign in"),
    h("p", { role: "alert" }, why),
    h(
      "label",
      {},
      "Token",
      // A header takes no other characters.
      h("input", {
        name: "token",
        type: "password",
        required: true,
        pattern: "\\s*[!-~]+\\s*",
        autocomplete: "current-password",
      }),
    ),
    h("button", {}, "Sign in"),
    h(
      "p",
      { class: "soft" },
      "Enter the token of a caller from the server's callers file. The token is kept until you close this tab. You can also sign in with a client certificate in the browser.",
    ),
  );
}
